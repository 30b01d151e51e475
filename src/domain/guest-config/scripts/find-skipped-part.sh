# Defines "has_skipped_part LOG_FILE", which succeeds if cloud-init has skipped a part of the user data in this boot.
#
# Arguments: none
# Variables: INVALID_YAML, NOT_MERGED, SKIPPED_PART
# Output: none
# Runs: in a VM, as root

has_skipped_part() {
  # The log of a template may still have earlier boots.
  awk -v skipped="$SKIPPED_PART" -v invalid="$INVALID_YAML" -v unmerged="$NOT_MERGED" '
    /Cloud-init v.* running .init-local. / { found = is_invalid = 0 }
    !/\[(WARNING|ERROR)\]/ { next }
    $0 ~ invalid { is_invalid = 1 }
    $0 ~ skipped || (is_invalid && $0 ~ unmerged) { found = 1 }
    END { exit !found }' "$1"
}

# Requests a URL from inside a guest, and follows redirects like the normal HTTP check. It then defines
# "expect_text TEXT PROBLEM" for the answer. EXPECTED_STATUS has codes between spaces, and is empty for the default.
# AUTHORITIES has certificates in PEM format, and is empty for those of the guest.
#
# Arguments: none
# Variables: AUTHORITIES, CHECKED_HOST, CHECKED_URL, EXPECTED_STATUS, FOLLOWS_REDIRECTS, IS_INSECURE
# Variables: MAX_REDIRECTS, REDIRECT_REASON, TIMEOUT_SECONDS
# Output: the problems, or nothing if the check passes
# Runs: in a restored guest, as root

report() {
  printf '%s\n' "$1"
  exit
}

# Connects to 127.0.0.1, but keeps the URL's host name, so that the TLS certificate still matches.
request() {
  curl --silent --show-error --globoff --max-time "$TIMEOUT_SECONDS" --connect-to ::127.0.0.1: --noproxy '*' \
    ${IS_INSECURE:+--insecure} ${AUTHORITIES:+--cacert "$ca_file"} \
    --header 'Accept-Encoding: identity' --write-out '\n%{http_code} %{redirect_url}' \
    --cookie "$jar" --cookie-jar "$jar" --url "$url"
}

is_on_same_host() {
  authority=${url#*://}
  authority=${authority%%[/?#]*}
  case ${url%%:*}:${authority##*@}: in
    http:"$CHECKED_HOST":* | https:"$CHECKED_HOST":*) return 0 ;;
    *) return 1 ;;
  esac
}

expect_text() {
  text=$1 problem=$2
  printf %s "$answer" | tr -d ' \n' | grep -qF -e "$text" || printf '%s\n' "$problem"
}

command -v curl >/dev/null || report 'cannot check: curl is not installed'
jar=$(mktemp) && ca_file=$(mktemp) && trap 'rm -f "$jar" "$ca_file"' EXIT
printf '%s\n' "$AUTHORITIES" >"$ca_file"

url=$CHECKED_URL redirects=0
while true; do
  if ! answer=$(request 2>&1); then
    report "$(printf '%s\n' "$answer" | grep -o 'curl: .*' || echo 'curl failed')"
  fi
  last=$(printf %s "$answer" | tail -n 1)
  status=${last%% *} url=${last#* }

  [ -n "$FOLLOWS_REDIRECTS" ] || break
  is_on_same_host || break
  redirects=$((redirects + 1))
  [ "$redirects" -le "$MAX_REDIRECTS" ] || report "the URL redirects more than $MAX_REDIRECTS times"
done
answer=$(printf %s "$answer" | sed '$d')

if [ -z "$EXPECTED_STATUS" ]; then
  case $url in
    http://* | https://*) report "cannot check: $REDIRECT_REASON" ;;
  esac
  case $status in
    [123]??) ;;
    *) report "answers $status" ;;
  esac
else
  case " $EXPECTED_STATUS " in
    *" $status "*) ;;
    *) report "answers $status" ;;
  esac
fi

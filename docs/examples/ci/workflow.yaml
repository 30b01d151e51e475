# Save as .github/workflows/test-vm.yaml. Commit test-vm.sh and homelab's .tgz package to the repository's root.
# Once homelab is on npm, commit no package, and replace ./homelab-*.tgz with homelab@VERSION in both jobs.
name: Test VM
on: [pull_request, push]
permissions:
  contents: read
jobs:
  simulator:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: {node-version: 26}
      - run: npm install --global ./homelab-*.tgz
      - run: homelab simulator start --speed instant
      - run: sh test-vm.sh
  cluster:
    if: github.ref == 'refs/heads/main'
    needs: simulator
    runs-on: self-hosted # this runner must be able to reach your cluster
    concurrency: test-vm # all runs use the same VM name
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: {node-version: 26}
      - run: npm install --global ./homelab-*.tgz
      - run: sh test-vm.sh
        env:
          VM_POOL: ci # the token is limited to this pool
          BACKUP_STORAGE: nas # and to this storage for backups
          VM_IDS: 8000-8099 # no other guest has ever had these VMIDs
          HOMELAB_ENDPOINTS: https://pve1.lan:8006,https://pve2.lan:8006
          HOMELAB_FINGERPRINT: ${{ vars.PVE_FINGERPRINTS }}
          HOMELAB_TOKEN_ID: ci@pve!runner
          HOMELAB_TOKEN_SECRET: ${{ secrets.PVE_TOKEN }}

name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - name: Check that the tag matches package.json
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
      - run: npm ci
      - run: npm run release
        env:
          REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        working-directory: release
        run: |
          mapfile -t files < <(cut -c 67- SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file NOTES.md SHA256SUMS "${files[@]}"

  # docs/development/release.md has the set-up. This job can publish, so it runs no code of the project or its dependencies.
  npm:
    if: vars.PUBLISH_TO_NPM == 'true'
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      contents: read
      id-token: write # for trusted publishing and provenance
    steps:
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - name: Download the package from the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --pattern '*.tgz' --pattern SHA256SUMS
          sha256sum --check --ignore-missing SHA256SUMS
      - name: Publish the package
        run: npm publish ./homelab-*.tgz --provenance --access public

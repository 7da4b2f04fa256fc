name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
    inputs:
      command: {type: choice, options: [renew, withdraw, publish]}
      version: {description: Version to withdraw}
      reason: {description: Reason for the withdrawal}
permissions:
  contents: write
  pages: write
jobs:
  release:
    runs-on: ubuntu-latest
    environment: release
    env:
      GH_TOKEN: ${{ github.token }}
      TAG: ${{ github.ref_name }}
      COMMAND: ${{ inputs.command || 'publish' }}
      CONFIRMED: ${{ inputs.command == 'publish' }} # a manual run confirms what a push has refused
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0}
      - uses: actions/checkout@v7
        with: {ref: gh-pages, path: site}
      - uses: actions/setup-go@v7
        with: {go-version-file: go.mod}
      - name: Check whether an earlier run has made the release public
        run: echo "DRAFT=$(gh release view "$TAG" --json isDraft --jq .isDraft)" >> "$GITHUB_ENV"
      - if: env.COMMAND == 'publish'
        uses: goreleaser/goreleaser-action@v6
        with:
          args: release --clean ${{ env.DRAFT == 'false' && '--skip=publish' || '' }}
        env:
          GITHUB_TOKEN: ${{ github.token }}
          GORELEASER_CURRENT_TAG: ${{ github.ref_name }} # the commit may also have a release candidate's tag
      - name: Sign and upload
        shell: bash
        env:
          KEY: ${{ secrets.RELEASE_KEY }}
          PASSWORD: ${{ secrets.RELEASE_PASSWORD }}
          VERSION: ${{ inputs.version }}
          REASON: ${{ inputs.reason }}
        run: |
          signing=(--to site --key-env KEY --password-env PASSWORD)
          publish() {
            go run . upgrade publish dist "${signing[@]}" --yes="$CONFIRMED" \
              --archive-url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$TAG"
            if [ "$DRAFT" != false ]; then
              gh release upload "$TAG" site/*/*.zip --clobber
              gh release edit "$TAG" --draft=false
              DRAFT=false
            fi
            for zip in site/*/*.zip; do # the feed must describe the public files
              gh release download "$TAG" --pattern "${zip##*/}" --output - | cmp - "$zip"
            done
          }
          for _ in {1..10}; do # the push fails if another run has changed the feed
            git -C site fetch origin gh-pages
            git -C site reset --hard FETCH_HEAD
            case "$COMMAND" in
              publish) publish ;;
              renew) go run . upgrade feed renew "${signing[@]}" ;;
              withdraw) go run . upgrade feed withdraw "${signing[@]}" --reason="$REASON" -- "$VERSION" ;;
            esac
            git -C site add -- '*.feed'
            git -C site diff --cached --quiet ||
              git -C site -c user.name=release -c user.email=release@example.com commit -m "$COMMAND ${VERSION:-$TAG}"
            if git -C site push origin HEAD:gh-pages; then
              gh api --method POST "repos/$GITHUB_REPOSITORY/pages/builds"
              exit
            fi
          done
          exit 1

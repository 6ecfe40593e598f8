# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

javascript() {
  have node npm || return 0
  local transport
  (cd javascript && timeout 600 node --test --test-concurrency=2 && npm pack --dry-run 2>/dev/null)
  readme javascript js | (cd javascript && native_by_itself node --input-type=module) | grep '^holding'
  for transport in native pipe; do
    TICKETING_TRANSPORT=$transport example node javascript/example.js
  done
}

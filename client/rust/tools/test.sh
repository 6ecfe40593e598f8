# shellcheck shell=bash disable=SC2154 # client/test sources this file, and sets the variables.

# The folder is kept, so that the next run does not compile the dependencies again.
rust_target=${CARGO_TARGET_DIR:-${PWD%/*}/.scratch/rust-tests}

# rust_cargo runs cargo on the client. All builds share one target folder, because compiling takes most of the time.
rust_cargo() {
  RUSTFLAGS='-D warnings' RUSTDOCFLAGS='-D warnings' CARGO_PROFILE_DEV_DEBUG=false \
    CARGO_TARGET_DIR=$rust_target \
    timeout 900 cargo "$1" --manifest-path rust/Cargo.toml "${@:2}"
}

# rust_libraries builds the client and what its tests need, and sets the options with which rustc finds them.
rust_libraries() {
  local name library
  rust_cargo build --quiet --lib --example stock --message-format json-render-diagnostics >"$scratch/rust-artifacts"
  rust_options=(--edition 2024)
  # Cargo gives each dependency a folder of its own.
  while read -r library; do
    rust_options+=(-L "dependency=${library%/*}")
  done < <(grep -oE '[^"]*\.(rlib|so|dylib)' "$scratch/rust-artifacts")
  for name in ticketing_locks tokio; do
    library=$(grep -o "[^\"]*/lib${name}[-0-9a-f]*\.rlib" "$scratch/rust-artifacts")
    rust_options+=(--extern "$name=$library")
  done
}

rust() {
  have cargo cc || return 0
  local rust_options
  rust_cargo test --quiet --lib --tests -- --include-ignored --test-threads 4
  if have python3; then # Only on a cluster can a retry be refused while the release before it is under way.
    local runner="['python3', '$PWD/c/tests/cluster.py', '$scratch/rust-cluster']"
    rust_cargo test --quiet --test server --config "target.'cfg(unix)'.runner = $runner" -- --ignored a_retry_at_once
  fi
  rust_libraries
  rustdoc --test rust/README.md "${rust_options[@]}" | grep 'ok\. [1-9]'
  example "$rust_target/debug/examples/stock"
  if [ -z "${LONG:-}" ]; then
    missing+=("rust: the examples of cargo doc: LONG=1 runs them")
    return
  fi

  rust_cargo test --quiet --doc
  rust_cargo doc --quiet --no-deps
}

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
  rust_options=(--edition 2021 -L "$rust_target/debug/deps")
  for name in ticketing_locks tokio; do
    library=$(grep -o "[^\"]*/lib${name}[-0-9a-f]*\.rlib" "$scratch/rust-artifacts")
    rust_options+=(--extern "$name=$library")
  done
}

# rust_with_older_dependencies checks the client by the README's advice for an older Rust. It names the features
# that programs may have in their Cargo.toml.
rust_with_older_dependencies() (
  project=$(mktemp -d -p "$scratch")
  cp -r rust/{Cargo.toml,src} "$project"
  cd "$project" || exit
  cargo generate-lockfile --quiet
  cargo update --quiet zeroize --precise 1.8.1
  cargo check --quiet --features default,native --target-dir target
)

rust() {
  have cargo cc || return 0
  local rust_options
  rust_cargo test --quiet --lib --tests -- --include-ignored --test-threads 4
  rust_libraries
  rustdoc --test rust/README.md "${rust_options[@]}" | grep 'ok\. [1-9]'
  example "$rust_target/debug/examples/stock"
  if [ -z "${LONG:-}" ]; then
    missing+=("rust: the examples of cargo doc: LONG=1 runs them")
    return
  fi

  rust_cargo test --quiet --doc
  rust_cargo doc --quiet --no-deps
  if [ -z "${OLDEST_RUST:-}" ]; then
    missing+=("rust: Rust 1.74: set OLDEST_RUST to the folder with its cargo and rustc")
    return
  fi
  PATH=$OLDEST_RUST:$PATH rust_with_older_dependencies
}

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

# rust_without_dependencies builds the client in both ways that need no other crate, and takes a lock on the pipe.
rust_without_dependencies() {
  local project
  project=$(mktemp -d -p "$scratch")
  cp -r rust/{Cargo.toml,src} "$project" # An older cargo makes a lock file of its own.
  (cd "$project" && RUSTFLAGS='-D warnings' cargo check --quiet --no-default-features --target-dir target)
  rustc --edition 2021 -D warnings --crate-type rlib --crate-name ticketing_locks --out-dir "$project" rust/src/lib.rs
  rustc --edition 2021 -L "$project" --extern ticketing_locks --out-dir "$project" rust/examples/stock.rs
  TICKETING_TRANSPORT=native example "$project/stock" 2>"$project/log"
  grep 'so the pipe is used' "$project/log"
}

# rust_with_older_dependencies checks the native transport by the README's advice for an older Rust.
rust_with_older_dependencies() (
  project=$(mktemp -d -p "$scratch")
  cp -r rust/{Cargo.toml,src} "$project"
  cd "$project" || exit
  cargo generate-lockfile --quiet
  cargo update --quiet zeroize --precise 1.8.1
  cargo check --quiet --target-dir target
)

rust() {
  have cargo cc || return 0
  local transport rust_options
  rust_cargo test --quiet --lib --tests -- --include-ignored --test-threads 4
  rust_libraries
  native_by_itself rustdoc --test rust/README.md "${rust_options[@]}" | grep 'ok\. [1-9]'
  for transport in native pipe; do
    TICKETING_TRANSPORT=$transport example "$rust_target/debug/examples/stock"
  done
  if [ -z "${LONG:-}" ]; then
    missing+=("rust: the examples of cargo doc, and the builds without dependencies: LONG=1 runs them")
    return
  fi

  rust_cargo test --quiet --doc
  rust_cargo doc --quiet --no-deps
  rust_without_dependencies
  if [ -z "${OLDEST_RUST:-}" ]; then
    missing+=("rust: Rust 1.74: set OLDEST_RUST to the folder with its cargo and rustc")
    return
  fi
  PATH=$OLDEST_RUST:$PATH rust_without_dependencies
  PATH=$OLDEST_RUST:$PATH rust_with_older_dependencies
}

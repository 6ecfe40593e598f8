# frozen_string_literal: true

require "io/wait"
require "ipaddr"
require "openssl"
require "resolv"
require "socket"

module Ticketing
  # Speaks the client protocol with the servers. docs/internals/protocol.md says what it must do.
  #
  #   settings/  reads the variables and the files that they name
  #   core/      decides; it has no socket, clock or thread, because the time and the bytes are parameters
  #   the rest   waits; engine.rb has the theory of operation
  #
  # All times are seconds on the clock of Ticketing.now, unless a name says that they are milliseconds.
  module Native; end
  private_constant :Native
end

require_relative "native/core/errors"
require_relative "native/core/wire"
require_relative "native/core/handshake"
require_relative "native/core/connection"
require_relative "native/core/dial"
require_relative "native/core/seats"
require_relative "native/core/router"
require_relative "native/core/acquire"
require_relative "native/core/lead_requests"
require_relative "native/core/release_attempts"
require_relative "native/core/releases"
require_relative "native/core/broker"
require_relative "native/core/hold"
require_relative "native/core/lead_state"

require_relative "native/settings/values"
require_relative "native/settings/address"
require_relative "native/settings/variables"
require_relative "native/settings/files"
require_relative "native/settings/secret"
require_relative "native/settings/pem"
require_relative "native/settings/server_identity"
require_relative "native/settings/tls_context"
require_relative "native/settings/config"

require_relative "native/bell"
require_relative "native/link"
require_relative "native/lookups"
require_relative "native/network"
require_relative "native/owners"
require_relative "native/loan"
require_relative "native/engine"
require_relative "native/native_transport"

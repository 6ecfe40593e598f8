# frozen_string_literal: true

module Ticketing
  module Native
    # The frames of the client protocol, version 1. docs/internals/protocol.md has their layout.
    module Wire
      ACQUIRE, LEAD, EXTEND, RELEASE, RELEASE_AT_CLOSE, PING, NODES = "ADXRCPL".bytes
      GRANTED, TIMEOUT, RELEASED, NOT_HELD, NOTED, BUSY, ERROR, MOVED, PONG, NODE = "ATRNCBEMPL".bytes

      HEADER_BYTES = 24
      WITHDRAWAL_TOKEN = 0
      RECALL_TOKEN = (2**64) - 1
      FEATURES_OWNER = (2**64) - 1
      FEATURE_NODES = 4
      MAX_AGE_MILLIS = (2**32) - 1
      MAX_LEASE_MILLIS = 250_000

      # A standby that has waited so long may have vanished, so the server grants it only the short lease.
      LONG_WAIT_MILLIS = 1000
      SHORT_LEASE_MILLIS = 3000

      # The codes of an error reply.
      INVALID_CODES = (2..5)
      AUTH_FAILED = 6
      UNSUPPORTED_VERSION = 7
      INDETERMINATE = 8

      # The codes of a busy reply.
      BUSY_REASONS = {
        1 => "no_leader: the node knows no cluster leader",
        2 => "not_leader: the node is not the cluster leader",
        3 => "shutting_down: the server is stopping",
        4 => "too_many_keys: the server holds as many keys as it may",
        5 => "too_many_waiters: the queue is full",
        6 => "too_many_in_flight: this connection has as many acquires as it may",
        7 => "recovering: earlier leases may still run, or a single server cannot write its state file; " \
             "`ticketing status` says why",
        8 => "overloaded: too many requests wait to be recorded"
      }.freeze

      # One reply of a server. Only MOVED, NODE and ERROR have a text.
      Reply = Struct.new(:op, :code, :millis, :owner, :token, :text)

      def self.busy_reason(reply)
        reason = BUSY_REASONS.fetch(reply.code) { "busy, code #{reply.code}" }
        seconds = reply.millis / 1000.0
        seconds > Acquire::MIN_PAUSE ? "#{reason} (retry after #{format('%g', seconds)} s)" : reason
      end

      def self.acquire(key, owner, wait_millis, lease_millis, age_millis, operation = ACQUIRE)
        [operation, key.bytesize, wait_millis, owner, lease_millis, age_millis, key].pack("CCxxNQ>NNa*")
      end

      def self.extension(key, owner, lease_millis, owner_of_lead)
        [EXTEND, key.bytesize, lease_millis, owner, owner_of_lead, key].pack("CCxxNQ>Q>a*")
      end

      def self.release(key, owner, token, operation = RELEASE)
        [operation, key.bytesize, owner, token, key].pack("CCx6Q>Q>a*")
      end

      def self.ping(owner)
        [PING, owner].pack("Cx7Q>x8")
      end

      def self.nodes
        [NODES].pack("Cx23")
      end

      # Yields each whole reply at the start of +data+, and returns the bytes behind the last one.
      def self.each_reply(data)
        offset = 0
        while offset + HEADER_BYTES <= data.bytesize
          # A slice at the end would share the memory of the caller's buffer, which would then have to be copied.
          header = offset.zero? ? data : data.byteslice(offset, HEADER_BYTES)
          op, length, code, millis, owner, token = header.unpack("CCnNQ>Q>")
          text_offset = offset + HEADER_BYTES
          break if text_offset + length > data.bytesize

          text = length.zero? ? "" : text_of(op, data.byteslice(text_offset, length))
          yield Reply.new(op, code, millis, owner, token, text)
          offset = text_offset + length
        end
        offset == data.bytesize ? "" : data.byteslice(offset..)
      end

      def self.text_of(operation, bytes)
        return bytes.force_encoding(Encoding::UTF_8).scrub if [MOVED, NODE, ERROR].include?(operation)

        raise ConnectError, "the server sends a malformed reply: operation #{operation} has a text"
      end
      private_class_method :text_of
    end
  end
end

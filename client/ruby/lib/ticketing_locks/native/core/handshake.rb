# frozen_string_literal: true

module Ticketing
  module Native
    # What a node says about itself at the end of the handshake. +leader+ is empty if the node names none.
    Welcome = Struct.new(:serves, :max_in_flight, :domain, :leader)

    # The greeting, the hello and the welcome, in which both sides prove that they know the secret.
    class Handshake
      NONCE_BYTES = 32
      MAX_NAME_BYTES = 64
      GREETING = /\ASHA256 ([A-Za-z0-9_-]{43})\n/n
      GREETING_BYTES = 51
      WELCOME_BYTES = 56
      VERSION = 1
      SERVES = 1
      DOES_NOT_LEAD = 2

      # +welcome+ is nil until the server has proved itself. +unread+ then has the bytes that came behind the welcome.
      attr_reader :welcome, :unread

      # +tls_binding+ ties the proofs to the TLS session, and is empty without TLS.
      def initialize(secret:, name:, nonce:, tls_binding:)
        @secret = secret
        @name = name.b
        @nonce = nonce
        @binding = tls_binding
        @unread = String.new
      end

      # Takes bytes from the server, and returns the bytes to send. Raises ConnectError.
      def receive(data)
        @unread << data
        hello = @server_nonce ? "" : take_greeting
        if @server_nonce
          @unread.getbyte(0) == Wire::ERROR ? take_refusal : take_welcome
        end
        hello
      end

      private

      def take_greeting
        return "" if @unread.bytesize < GREETING_BYTES && !@unread.include?("\n")
        raise ConnectError, "refused: the server has too many connections" if @unread.start_with?("Etoo_many_conn")

        @server_nonce = @unread[GREETING, 1]
        unless @server_nonce
          raise ConnectError, %(this is no Ticketing server: it says "#{Ticketing.escape(@unread[0, 40])}")
        end

        @unread = @unread.byteslice(GREETING_BYTES..)
        client_proof = proof("client", @server_nonce, @nonce, @binding, @name)
        [VERSION, @name.bytesize, @nonce, client_proof, @name].pack("CCxxa*a*a*")
      end

      def take_welcome
        return if @unread.bytesize < WELCOME_BYTES

        version, role, length, max_in_flight, domain, server_proof = @unread.unpack("CCnNa16a32")
        unless version == VERSION && [SERVES, DOES_NOT_LEAD].include?(role)
          raise ConnectError, "the server's welcome is malformed"
        end
        unless OpenSSL.fixed_length_secure_compare(server_proof, proof("server", @nonce, @server_nonce, @binding))
          raise Refused, "the server does not know the secret; nothing was asked of it"
        end
        return if @unread.bytesize < WELCOME_BYTES + length

        @welcome = Welcome.new(role == SERVES, max_in_flight, domain, @unread.byteslice(WELCOME_BYTES, length))
        @unread = @unread.byteslice((WELCOME_BYTES + length)..)
      end

      def take_refusal
        reply = Wire.to_enum(:each_reply, @unread).first
        raise refusal(reply.code, Ticketing.escape(reply.text)) if reply
      end

      def refusal(code, reason)
        return Refused.new(reason) if code == Wire::UNSUPPORTED_VERSION
        return ConnectError.new("refused: #{reason}") unless code == Wire::AUTH_FAILED
        return SecretRefused.new("the server refused the secret") unless reason.include?("TICKETING_TLS_BINDING")

        Refused.new("the server demands the TLS exporter, which Ruby has since version 3.2: upgrade Ruby, or give " \
                    "the servers TICKETING_TLS_BINDING=any")
      end

      # Some versions of OpenSSL refuse an empty key. HMAC pads its key with NULs, so one NUL is the same key.
      def proof(side, *parts)
        key = @secret.empty? ? "\0" : @secret
        OpenSSL::HMAC.digest("SHA256", key, ["ticketing v1 #{side}\0", *parts].map(&:b).join)
      end
    end
  end
end

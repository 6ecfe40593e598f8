# frozen_string_literal: true

module Ticketing
  module Native
    # The socket of a connection, with its TLS session and its handshake. No call blocks. The methods raise
    # ConnectError, SystemCallError, IOError, SocketError or OpenSSL's errors.
    class Link
      READ_BYTES = 16_384
      EXPORTER_LABEL = "EXPORTER-ticketing-v1"

      # +handshake+ is nil until TCP and TLS are set up. +stream+ is the socket, or its TLS session.
      attr_reader :connection, :socket, :stream, :secret, :handshake

      def initialize(connection, config)
        @connection = connection
        @secret = config.secret
        @name = config.name
        @tls_context = config.tls_context
        @buffer = String.new(capacity: READ_BYTES)
        @state = :connecting # then :securing if there is TLS, and then :ready
        host, port = Address.split(connection.target)
        @address = Addrinfo.getaddrinfo(host, port, nil, :STREAM, nil, Socket::AI_NUMERICHOST).first
        @stream = @socket = Socket.new(@address.afamily, :STREAM)
      end

      def connect
        @socket.setsockopt(:TCP, :NODELAY, true)
        @blocked = true # The socket becomes writable when the connection is made or has failed.
        @socket.connect_nonblock(@address, exception: false)
      end

      # Returns whether the link waits until its socket takes more bytes.
      def blocked? = @blocked

      def tls? = !@tls_context.nil?

      # Goes on after the socket has become readable or writable. Yields the plaintext that has come, in a buffer
      # that the next read overwrites.
      def read
        set_up unless @state == :ready
        while @state == :ready
          data = @stream.read_nonblock(READ_BYTES, @buffer, exception: false)
          raise ConnectError, reason_for_end unless data
          break if data.is_a?(Symbol)

          yield data
          break unless tls? && @stream.pending.positive? # OpenSSL has bytes that the socket no longer shows.
        end
      end

      def write
        output = connection.output
        return if output.empty? || @state != :ready

        leave_to_kernel if connection.has_notes
        written = @stream.write_nonblock(output, exception: false)
        written = 0 if written.is_a?(Symbol)
        @blocked = written < output.bytesize
        @blocked ? output.slice!(0, written) : output.clear
      end

      # Closes the socket without a word of TLS, so a forked process may call it too.
      def close
        @socket.close unless @severed
      end

      # Closes the socket and discards its unsent bytes. Otherwise an acquire could arrive long after its recall.
      def abort
        @socket.setsockopt(Socket::Option.linger(true, 0))
      rescue SystemCallError, IOError
        nil # The connection has ended already.
      ensure
        close
      end

      # Is #abort for a socket that a borrower may still use. The descriptor stays taken until the borrower closes it,
      # because OpenSSL would otherwise write to whatever file gets that number next.
      def sever
        @severed = true
        @socket.setsockopt(Socket::Option.linger(true, 0))
        Socket.open(:UNIX, :DGRAM) { |dead_end| @socket.reopen(dead_end) }
      rescue SystemCallError, IOError
        shut_down # There may be no descriptor to spare.
      end

      private

      # The end of the connection releases locks. Ruby closes its sockets at the exit in no fixed order, perhaps before
      # it flushes a file, so a descriptor that Ruby never closes keeps the connection open.
      def leave_to_kernel
        @duplicate ||= @socket.dup
        @duplicate.autoclose = false
      end

      def shut_down
        @socket.shutdown
      rescue SystemCallError, IOError
        nil # The connection has ended already.
      end

      def set_up
        finish_connecting if @state == :connecting
        return if tls? && !secure

        @blocked = false
        @state = :ready
        @handshake = Handshake.new(secret: secret.clean, name: @name,
                                   nonce: Random.urandom(Handshake::NONCE_BYTES), tls_binding: tls_binding)
      end

      def finish_connecting
        code = @socket.getsockopt(:SOCKET, :ERROR).int
        raise SystemCallError.new(nil, code) unless code.zero?
        return unless tls?

        @state = :securing
        @stream = OpenSSL::SSL::SSLSocket.new(@socket, @tls_context)
        server_name = ServerIdentity.server_name(host)
        @stream.hostname = server_name if server_name
      end

      # Returns whether the handshake of TLS is over.
      def secure
        result = @stream.connect_nonblock(exception: false)
        @blocked = result == :wait_writable
        return false if result.is_a?(Symbol)

        ServerIdentity.check(@stream.peer_cert, host) unless @tls_context.verify_mode == OpenSSL::SSL::VERIFY_NONE
        true
      end

      def host = Address.split(connection.peer.address).first

      # Ruby has the exporter since version 3.2.
      def tls_binding
        return "" unless tls?
        return @stream.export_keying_material(EXPORTER_LABEL, 32) if @stream.respond_to?(:export_keying_material)

        "\0#{OpenSSL::Digest.digest('SHA256', @stream.peer_cert.to_der)}"
      end

      def reason_for_end
        return "the server has closed it" if connection.welcome

        advice = tls? ? "the server may want a client certificate" : "if it speaks TLS, set TICKETING_TLS_CA"
        "the server ended the handshake (is it the client port? #{advice})"
      end
    end
  end
end

# frozen_string_literal: true

module Ticketing
  module Native
    # Runs the commands of a broker on sockets, and gives the broker the bytes that come. No call blocks.
    class Network
      FAILURES = [ConnectError, SystemCallError, IOError, SocketError, OpenSSL::OpenSSLError].freeze

      # +lookups+ finds the addresses of names.
      def initialize(broker, config, lookups)
        @broker = broker
        @router = broker.router
        @config = config
        @lookups = lookups
        @links = {}.compare_by_identity # by socket
      end

      def sockets = @links.keys

      # Returns the sockets that have not taken all their bytes, or nil.
      def blocked_sockets
        blocked = nil
        @links.each { |socket, link| (blocked ||= []) << socket if link.blocked? }
        blocked
      end

      # Goes on with a socket that has become readable or writable.
      def attend(socket)
        link = @links[socket]
        return if link.nil? || link.connection.closed

        # The clock is read after the bytes, so that a grant never seems to have come earlier than it did.
        guard(link) { link.read { |data| receive(link, data, Ticketing.now) } }
      end

      # Runs a block that uses a link, and ends the connection if the block fails.
      def guard(link)
        yield
      rescue *FAILURES => e
        fail_link(link, e)
      end

      # Returns the link of a connection, or nil.
      def link_of(connection)
        @links.values.find { |link| link.connection == connection }
      end

      # Runs the commands of the router, and writes the output of the connections.
      def flush
        run(*@router.commands.shift) until @router.commands.empty?
        @links.each_value { |link| guard(link) { link.write } unless link.connection.closed }
      end

      def close
        @links.each_value { |link| link.connection.acquires.empty? ? link.close : link.abort }
        @links.clear
      end

      # Closes the copies of the sockets in a forked process. The connections of the parent go on.
      def disown
        @links.each_value(&:close)
      end

      private

      def run(command, subject)
        return @lookups.start(subject) if command == :look_up
        return connect(subject) if command == :connect

        link = link_of(subject)
        return unless link

        command == :abort ? link.abort : link.close
        @links.delete(link.socket)
      end

      def connect(connection)
        link = Link.new(connection, @config)
        @links[link.socket] = link
        link.connect
      rescue *FAILURES => e
        report(connection, explain(e, connection))
      end

      def receive(link, data, now)
        connection = link.connection
        return @broker.received(connection, data, now) if connection.welcome

        connection.output << link.handshake.receive(data)
        return unless link.handshake.welcome

        @router.welcomed(connection, link.handshake.welcome)
        @broker.received(connection, link.handshake.unread, now)
        @broker.wake_by(now)
      end

      def fail_link(link, error)
        connection = link.connection
        return report(connection, explain(error, connection)) unless error.is_a?(SecretRefused)

        report(connection, Refused.new("the server refused the secret; #{link.secret.advice}"))
      end

      def report(connection, error)
        now = Ticketing.now
        @router.failed(connection, error, now)
        @broker.wake_by(now)
      end

      def explain(error, connection)
        return error if error.is_a?(ConnectError)
        return explain_tls(error) if error.is_a?(OpenSSL::OpenSSLError)

        advice = " (is the address right, and is a server running there?)" unless connection.opened_at
        ConnectError.caused_by(error, "#{error.message}#{advice}")
      end

      def explain_tls(error)
        reason = error.message.sub(/\ASSL_\w+(?: returned=.*? state=[^:]*)?: /, "")
        case reason
        when /certificate verify failed/ then Refused.caused_by(error, "TLS: #{reason} (see TICKETING_TLS_CA)")
        when /alert/
          Refused.caused_by(error, "TLS: the server says #{reason} (see TICKETING_TLS_CLIENT_CERT and " \
                                   "TICKETING_TLS_CLIENT_KEY)")
        when /wrong version number|record layer failure/
          ConnectError.caused_by(error, "TLS: #{reason}: if the server speaks plaintext, unset the TICKETING_TLS_ " \
                                        "variables")
        else ConnectError.caused_by(error, "TLS: #{reason}")
        end
      end
    end
  end
end

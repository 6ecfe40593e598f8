# frozen_string_literal: true

module Ticketing
  module Native
    # One attempt to reach a peer. A name may stand for several nodes, of which some are down or cut off. The dial
    # takes the first node that serves or knows which node does. Without such a node, it takes any that proves itself.
    class Dial
      LOOKUP_TIME = 30.0 # The system's resolver waits 5 s for each name server that is silent.
      LOOKUP_PATIENCE = 0.3 # before the last addresses of the name are dialled
      HANDSHAKE_TIME = 5.0
      NEXT_TARGET_AFTER = 0.3 # of silence; then the next address is tried beside the silent one

      # The connection that has passed its handshake, or nil.
      attr_reader :found

      def initialize(peer, commands, random, now)
        @peer = peer
        @commands = commands
        @random = random
        @untried = nil # the targets; nil during the lookup
        @connections = [] # those in their handshake
        @errors = []
        @done = false
        @next_at = now + LOOKUP_PATIENCE
        @give_up_at = now + LOOKUP_TIME
        return if !peer.name? || peer.looking_up

        peer.looking_up = true
        commands << [:look_up, peer]
      end

      def done? = @done

      # A failed lookup counts only if the name has no earlier addresses.
      def lookup_failed(error)
        @errors << error if @peer.targets.empty?
      end

      def welcomed(connection)
        @connections.delete(connection)
        return close(connection) if useful?

        close(found) if found
        @found = connection
      end

      def failed(connection, error)
        close(connection)
        @found = nil if connection == found
        @connections.delete(connection)
        @errors << error
      end

      # Does what is due, and returns when to call it again.
      def advance(now)
        unless @untried
          lookup_ends_at = @peer.targets.empty? ? @give_up_at : @next_at
          return lookup_ends_at if @peer.looking_up && now < lookup_ends_at

          @untried = @peer.targets.shuffle(random: @random)
          @give_up_at = now + HANDSHAKE_TIME
        end
        try_next(now)
        found || @untried.any? ? [@next_at, @give_up_at].min : @give_up_at
      end

      # Says why no node was found, or none yet.
      def error
        refusal = @errors.grep(Refused).first
        return refusal if refusal
        return ConnectError.caused_by(@errors.first.cause, @errors.map(&:message).uniq.join("; ")) if @errors.any?
        return ConnectError.new("the lookup of the name has no answer (is a name server down?)") if @peer.targets.empty?

        ConnectError.new("no answer (is it the client port? If the server speaks TLS, set TICKETING_TLS_CA)")
      end

      private

      def try_next(now)
        return finish if now >= @give_up_at || useful?
        return if @connections.any? && now < @next_at

        if @untried.any?
          connect(@untried.pop)
          @next_at = now + NEXT_TARGET_AFTER
        elsif found || @connections.empty?
          finish
        end
      end

      def useful?
        return false unless found

        found.welcome.serves || !found.welcome.leader.empty?
      end

      def connect(target)
        @connections << Connection.new(@peer, target)
        @commands << [:connect, @connections.last]
      end

      def close(connection)
        connection.closed = true
        @commands << [:close, connection]
      end

      def finish
        @done = true
        @connections.each { |connection| close(connection) }
      end
    end
  end
end

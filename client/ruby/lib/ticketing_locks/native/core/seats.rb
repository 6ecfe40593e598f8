# frozen_string_literal: true

module Ticketing
  module Native
    # The addresses of the cluster's nodes. A client with few addresses learns them, to hear of the next cluster leader.
    class Seats
      ENOUGH_ADDRESSES = 3 # With so many, at least one node hears of each new cluster leader.
      MAX_SEATS = 5
      LEARN_AFTER = 2.0 # from the first offer, so that a short program never asks
      LEARN_EVERY = 5.0

      def initialize(configured)
        @addresses = {}
        @learns = configured < ENOUGH_ADDRESSES
      end

      def learns? = @learns

      def include?(address) = @addresses.value?(address)

      # Replaces the address of a seat. Returns nil if there is no such seat.
      def learn(seat, address)
        @addresses[seat] = address if seat.between?(1, MAX_SEATS)
      end

      def clear = @addresses.clear

      # Asks on each connection to a serving node if that is due, and returns when to call it again.
      def ask_nodes(connections, now)
        offering = connections.select { |connection| connection.serves && connection.offers_nodes }
        return NEVER if !@learns || offering.empty?

        @learn_at ||= now + LEARN_AFTER
        return @learn_at if now < @learn_at

        offering.each { |connection| connection.output << Wire.nodes }
        @learn_at = now + LEARN_EVERY
      end
    end
  end
end

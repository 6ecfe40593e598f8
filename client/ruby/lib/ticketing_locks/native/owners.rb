# frozen_string_literal: true

module Ticketing
  module Native
    # Draws the owners of acquires. They come from the system, so that Kernel#srand does not make them repeat.
    class Owners
      AT_ONCE = 256

      def initialize
        @drawn = []
      end

      # Any thread and any signal handler may call this.
      def draw(now)
        until (bits = @drawn.pop)
          @drawn = Random.urandom(8 * AT_ONCE).unpack("Q*")
        end
        # Clones of one memory snapshot have the same random numbers, so the clock is mixed in.
        owner = bits ^ (now * 1e9).to_i
        owner.zero? ? 1 : owner
      end
    end
  end
end

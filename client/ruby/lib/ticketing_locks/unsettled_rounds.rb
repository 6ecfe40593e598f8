# frozen_string_literal: true

module Ticketing
  # The round keys of the calls of Locks#once that have ended while they may still hold a key. A retry must not skip
  # for such a holder. A forked process inherits them.
  class UnsettledRounds
    def initialize(monitor)
      @monitor = monitor
      @ends = {} # by round key
    end

    def add(round_key, seconds)
      @monitor.synchronize { @ends[round_key] = [Ticketing.now + seconds, *@ends[round_key]].max }
    end

    # It also drops the entries that have ended. Every call of Locks#once asks, so they do not pile up.
    def include?(round_key)
      @monitor.synchronize do
        now = Ticketing.now
        entries = @ends.to_a # A signal handler could not add a key while the Hash itself is iterated.
        entries.each { |key, ends| @ends.delete(key) if ends <= now }
        @ends.key?(round_key)
      end
    end
  end
  private_constant :UnsettledRounds
end

# frozen_string_literal: true

module Ticketing
  # The arguments of Locks#once, and the arithmetic of rounds. docs/internals/protocol-once.md has the rule. Times on
  # the wall clock are milliseconds since 1970.
  class Schedule
    MAX_NAME_BYTES = 107
    MAX_ALLOWANCE_MILLIS = 1000 # for a timer that fires early
    LATEST_MILLIS = 253_402_300_799_999 # the end of the year 9999
    MARK_AFTER_ROUND = 300 # seconds by which a mark is longer than its round, for clocks that differ
    MAX_MARK = 24 * 24 * 3600 # seconds
    AVERAGE_MONTH = 2_629_746 # seconds; 1.month and 1.year of Rails are multiples of it

    # +round+ and +window+ are seconds, and +window+ is nil for the default.
    attr_reader :name, :round, :window

    def self.millis_of(time)
      (time.to_r * 1000).floor
    end

    # Raises Invalid or TypeError.
    def initialize(name, round:, window:, scheduled:)
      Limits.check_key(name, MAX_NAME_BYTES)
      check_round(round)
      unless window.nil? || Limits.within?(window, Limits::MIN_LEASE, Limits::MAX_LEASE)
        raise Invalid, "a window of #{window}: want #{Limits::MIN_LEASE} to #{Limits::MAX_LEASE} seconds"
      end

      @name = name
      @round = round.floor
      @round_millis = @round * 1000
      @window = window
      @scheduled_millis = scheduled_millis(scheduled) unless scheduled.nil?
    end

    # Returns the start of the round, as a Time in UTC.
    def round_start(now_millis)
      millis = @scheduled_millis || (now_millis + [MAX_ALLOWANCE_MILLIS, @round_millis / 10].min)
      Time.at((millis - (millis % @round_millis)) / 1000).utc
    end

    def round_key(start)
      "#{name}@#{start.strftime('%Y-%m-%dT%H:%M:%SZ')}"
    end

    def mark_seconds
      [round + MARK_AFTER_ROUND, MAX_MARK].min
    end

    private

    def check_round(round)
      unless Limits.within?(round, 1, Limits::MAX_LIMIT) && round == round.floor
        raise Invalid, "a round of #{round}: want whole seconds, from 1 second to 366 days"
      end
      return unless (round % AVERAGE_MONTH).zero?

      raise Invalid, "a round of #{round}: months and years differ in length, so some runs would be skipped: use a " \
                     "round of one day or less"
    end

    def scheduled_millis(time)
      raise TypeError, "scheduled: is a Time, not #{time.class}" unless time.is_a?(Time)

      millis = Schedule.millis_of(time)
      return millis if millis.between?(0, LATEST_MILLIS)

      raise Invalid, "the scheduled time #{time}: want a time from 1970 to 9999, in UTC"
    end
  end
  private_constant :Schedule
end

# frozen_string_literal: true

module Ticketing
  # Asks for a key with a wait of 0 until it is granted, or until a refusal proves that another client holds it. Not
  # every refusal proves that: "Retries" in docs/internals/protocol-once.md has the rule.
  class Contest
    PAUSE = 0.025 # seconds between two attempts

    # +consequence+ says what it means to the program if the contest has no result. With +needs_mark+, only the
    # mark of a round counts as a holder.
    def initialize(patience:, consequence:, needs_mark:)
      @needs_mark = needs_mark
      @give_up_at = Ticketing.now + patience
      @consequence = consequence
      @unknown = nil # After a lost answer, the holder may be an earlier attempt of this contest.
    end

    # Calls the block for each attempt. Returns the block's lock, or nil if another client holds the key. Raises Busy
    # or Unknown at the end of the patience.
    def enter
      yield
    rescue Misconfigured
      raise
    rescue Timeout, Busy, Unknown => e
      return if proves_holder?(e)

      @unknown = e if e.is_a?(Unknown)
      sleep PAUSE
      retry if Ticketing.now <= @give_up_at
      give_up(e)
    end

    private

    def proves_holder?(refusal)
      refusal.is_a?(Timeout) && !@unknown && refusal.left > (@needs_mark ? Limits::MAX_LEASE : 0)
    end

    def give_up(refusal)
      raise Unknown.new("#{@consequence}: #{@unknown.message}", @unknown.left), cause: @unknown if @unknown
      raise Busy, "#{@consequence}: #{refusal.message}" if refusal.is_a?(Busy)

      raise Busy, "#{@consequence}: the key is still taken, probably by an earlier call on this machine that has " \
                  "crashed or exited: try again when its lease has ended"
    end
  end
  private_constant :Contest
end

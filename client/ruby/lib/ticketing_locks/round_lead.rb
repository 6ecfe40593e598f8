# frozen_string_literal: true

module Ticketing
  # The lead of a round key, which ends with a release or with a mark. docs/internals/protocol-once.md has the rule.
  class RoundLead < Lead
    NOT_MARKED = "the round was not marked as done, so a late call may run the job again"

    # Has Locks#close leave the lead to its lease, and with +at_exit+ the exit too. Until then it is still extended.
    # Returns whether the lead still lasts.
    def keep(at_exit:)
      @monitor.synchronize do
        @transport.keep(@id, at_exit: at_exit)
        !expire.nil?
      end
    end

    # Ends the lead, and asks for a mark of so many seconds. It does not wait, and may be called again. A missing mark
    # is logged even if nobody waits for it.
    def mark(seconds)
      Thread.handle_interrupt(DEFER_INTERRUPTS) do
        @monitor.synchronize do
          next if @marking && @outcome

          report_missing_mark unless @marking || expire
          @marking = @over = true
          asked = @transport.mark(@id, seconds)
          finish("lost", nil) unless asked || @outcome
        end
      end
    end

    # Waits until the mark is made, or its warning is written. A program that cron has started ends next.
    def await_mark
      @monitor.unlocked { @transport.wait_for(@finished) } unless @outcome
      outcome = @monitor.synchronize { @outcome } # The thread that has set it may still be passing the warning on.
      @transport.log.join unless outcome == "released"
    end

    private

    def finish(outcome, detail, cause = nil)
      super
      report_missing_mark if @marking
    end

    # A lost lead gets only the warning of its missing mark.
    def report_end; end

    def report_missing_mark
      return if @outcome == "forked" # The round is the parent's.

      @transport.log.warn("#{Ticketing.escape(key)}: #{NOT_MARKED}: #{reason_of_missing_mark}")
    end

    def reason_of_missing_mark
      case @outcome
      when "closed" then "the Locks were closed"
      when "lost" then "the client's thread has ended"
      else @detail || "the lead of the round was lost"
      end
    end
  end
  private_constant :RoundLead
end

# frozen_string_literal: true

module Ticketing
  # A lock whose deadline moves on for as long as this program leads.
  class Lead < Lock
    def granted(token, deadline) # :nodoc:
      @granted_at = Ticketing.now
      super
    end

    private

    # A late extension may have been granted, so the key protects the work until its release or the limit.
    def end_at_deadline
      failure = @transport.overdue(@id) unless @left_to_lease
      finish("ended", failure&.detail, failure&.cause)
      @transport.release(@id) if at_limit? && !@left_to_lease
    end

    def report_end
      return if %w[closed forked].include?(@outcome) || @left_to_lease

      @transport.log.warn("#{Ticketing.escape(key)}: #{reason_of_end}")
    end

    def reason_of_end
      reason = at_limit? ? "it has reached its limit of #{format('%.10g', request.limit)} s" : @detail
      reason ||= "it was left to its lease, and the lease has ended" if @left_to_lease
      ["the lead was lost before the release", *reason].join(": ")
    end

    # The limit counts from the grant, which reaches this object a moment later.
    def at_limit?
      return false if request.limit.nil? || @outcome != "ended" || @detail || @cut_early

      @ends >= @granted_at - 1 + request.limit
    end
  end
end

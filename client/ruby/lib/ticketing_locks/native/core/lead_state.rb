# frozen_string_literal: true

module Ticketing
  module Native
    # A lead: a lock that its holder extends. docs/internals/protocol-lead.md has the rule. At most one request is
    # under way, and the phase only moves down this table.
    #
    #   phase    holds                              asks for
    #   standby  nothing, or a short lease          the key, or at once the extension of that lease
    #   leading  the key                            an extension when two thirds of the lease are left
    #   lost     the key, since work may still run  nothing
    #   marking  the key, until its lease ends      a mark
    #   ending   nothing: the key is given up       nothing
    class LeadState < Hold
      ASK_EVERY = 0.1 # the shortest time from a request that has failed to the next
      MAX_STANDBY_WAIT = 600.0 # in one request, because the margin of a deadline grows with the wait
      TAKEN_AWAY = "its key was released by force, or the server has lost it"
      NOT_EXTENDED = Failure.new("busy", "not granted: the grant ended before it was extended, and was given back")

      # While an extension is outstanding, this is the Failure with which the deadline would end the lead. It is for a
      # thread that sees the deadline before the engine does, and must not touch the broker.
      attr_reader :overdue

      def initialize(broker, request, observer)
        super
        @phase = :standby
        @began = @pending = @overdue = @last_refusal = nil # +@pending+ is the request that is under way.
        @ask_at = @deadline = @limit_at = NEVER
        @kept = @kept_at_exit = false
      end

      def standby? = @phase == :standby

      def start(now, owner = nil)
        return if @began || @finished

        @began = now
        @broker.tickers[self] = true
        ask_for_key(now, owner)
      end

      def cancel(now)
        give_up(Broker::CANCELLED, now) if @phase == :standby
      end

      def release(now)
        return if given_up?

        check_deadline(now)
        stop_asking(:ending, now)
        @broker.release(@acquire, self, now) if @acquire
      end

      def leave_to_lease(now)
        catch_up(now)
        super
        @overdue = nil
        withdraw(now)
      end

      # Has #close leave the lead to its lease, and with +at_exit+ the exit too. Until then it is still extended.
      def keep(at_exit:)
        @kept = true
        @kept_at_exit = at_exit
      end

      # Ends the lead without a release, and asks for a mark unless the lead is lost. A second call has no effect.
      def mark(seconds, now)
        catch_up(now)
        check_deadline(now)
        return if given_up?
        return forget(now) if @phase == :lost

        stop_asking(:marking, now)
        @pending = Mark.new(self, @acquire, seconds, now + Mark::PATIENCE, now)
        @broker.acquire(@pending, now)
        @broker.wake_by(@pending.give_up_at)
      end

      # A mark that is under way still gets its answer.
      def close(now)
        return if @left_to_lease || @phase == :marking
        return forget(now) if @kept

        @phase == :standby ? cancel(now) : release(now)
      end

      # The lead is not extended any more.
      def stop_at_exit(now)
        catch_up(now)
        cancel(now)
        return if @left_to_lease || given_up?

        leave_to_lease(now)
        @acquire unless @kept_at_exit
      end

      # Does what is due, and returns when to call it again.
      def tick(now)
        check_deadline(now)
        return await_limit(now) if @phase == :lost

        ask_next(now) if now >= @ask_at
        @overdue = Failure.new("ended", reason_for_deadline, @broker.router.cause) if @phase == :leading && @pending
        [@ask_at, @deadline].min
      end

      def acquire_settled(acquire, now)
        check_deadline(now)
        return unless acquire.equal?(@pending)

        @pending = nil
        return mark_settled(acquire, now) if @phase == :marking
        return granted(acquire, now) unless acquire.failure

        @phase == :standby ? standby_refused(acquire, now) : extension_failed(acquire, now)
      end

      def release_settled(release, _now)
        return finish(release.failure) unless release.failure&.outcome == "not-held"

        finish(Failure.new("ended", TAKEN_AWAY))
      end

      def grant_expired(now)
        check_deadline(now)
      end

      private

      def given_up? = %i[marking ending].include?(@phase)

      # A borrower knows of its grant before the broker has told this object.
      def catch_up(now)
        acquire_settled(@pending, now) if @pending&.settled
      end

      def ask_next(now)
        @ask_at = NEVER
        if @acquire
          ask(Extension.new(self, @acquire, @request.lease, [@acquire.deadline, @limit_at].min, now), now)
        elsif now >= @began + @request.wait
          give_up(@last_refusal, now)
        else
          ask_for_key(now)
        end
      end

      def ask_for_key(now, owner = nil)
        age = now - @began
        wait = (@request.wait - age).clamp(0.0, MAX_STANDBY_WAIT)
        @acquire = LeadAcquire.new(self, @key, wait, @request.lease, now)
        @acquire.earlier_age = age
        ask(@acquire, now, owner)
      end

      def ask(acquire, now, owner = nil)
        acquire.shortest_lease_millis = Limits::MIN_LEAD_LEASE * 1000 if @request.default_lease
        @pending = acquire
        @broker.acquire(acquire, now, owner)
      end

      def granted(acquire, now)
        return ask_again(now) if acquire.short?

        if @phase == :standby
          begin_lead(now)
        else
          deadline = [@acquire.deadline, @limit_at].min
          return unless @observer.extended(self, deadline) # The work has seen the end, or has asked for the release.

          @deadline = deadline
          @overdue = nil
        end
        ask_again(@acquire.deadline - (acquire.lease_millis / 1000.0 * 2 / 3))
      end

      def begin_lead(now)
        @phase = :leading
        @limit_at = now + @request.limit if @request.limit
        @deadline = [@acquire.deadline, @limit_at].min
        @observer.granted(self, @acquire.token, @deadline)
      end

      def extension_failed(extension, now)
        case extension.failure.outcome
        when "timeout" then lose(TAKEN_AWAY, now)
        when "invalid" then lose(extension.failure.detail, now)
        else ask_again(extension.asked_at + ASK_EVERY)
        end
      end

      def mark_settled(mark, now)
        forget(now)
        failure = mark.failure
        finish(failure && Failure.new("ended", reason_for_missing_mark(failure), failure.cause))
      end

      def reason_for_missing_mark(failure)
        case failure.outcome
        when "timeout" then TAKEN_AWAY
        when "unknown" then "the server did not answer"
        else failure.detail
        end
      end

      def standby_refused(acquire, now)
        failure = acquire.failure
        # If only some nodes refuse this client, another node may still come back and serve it.
        locked_out = failure.outcome == "misconfigured" && @broker.router.refused_everywhere?
        return give_up(failure, now) if locked_out || failure.outcome == "invalid"

        @last_refusal = acquire.extends ? NOT_EXTENDED : failure
        wait_until = @began + @request.wait
        return give_up(@last_refusal, now) if now >= wait_until

        give_back(now)
        ask_again([acquire.asked_at + ASK_EVERY, wait_until].min)
      end

      def ask_again(time)
        @ask_at = time
        @broker.wake_by([time, @deadline].min)
      end

      def check_deadline(now)
        lose(reason_for_deadline, now) if @phase == :leading && now >= @deadline
      end

      # Returns nil for an end that the program has asked for, which the Lock explains.
      def reason_for_deadline
        return if @left_to_lease || @deadline >= @limit_at

        cause = @broker.router.routes.empty? ? @broker.router.obstacles : ""
        cause = @pending&.reason || "this process was paused, or the server did not answer" if cause.empty?
        "the lease ended before it was extended: #{cause}"
      end

      # Ends the lead for good. It keeps its key, because the work may still run.
      def lose(reason, now)
        stop_asking(:lost, now)
        finish(Failure.new("ended", reason, @broker.router.cause))
        @broker.wake_by(await_limit(now))
      end

      # Releases a lost lead at its limit, although its work may still run. Returns when to call it again.
      def await_limit(now)
        release_at = @left_to_lease ? NEVER : @limit_at
        return release_at if now < release_at && release_at != NEVER

        give_back(now) if now >= release_at
        @broker.tickers.delete(self)
        NEVER
      end

      def give_up(failure, now)
        stop_asking(:ending, now)
        give_back(now)
        finish(failure)
      end

      # Releases the grant, if there is one. Nobody waits for the answer.
      def give_back(now)
        @broker.release(@acquire, nil, now) if @acquire&.token
        @acquire = nil
      end

      # Leaves the key to its lease, and keeps nothing of it.
      def forget(now)
        stop_asking(:ending, now)
        @broker.forget(@acquire)
      end

      def stop_asking(phase, now)
        @phase = phase
        @broker.tickers.delete(self) if given_up?
        withdraw(now)
      end

      def withdraw(now)
        @ask_at = NEVER
        @broker.cancel(@pending, now) if @pending
        @pending = nil
      end
    end
  end
end

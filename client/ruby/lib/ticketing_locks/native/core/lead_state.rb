# frozen_string_literal: true

module Ticketing
  module Native
    # A lead: two keys that are held in turn. docs/internals/protocol-lead.md has the rule. At most one acquire is
    # under way, and the phase only moves down this table.
    #
    #   phase        holds                              asks for
    #   campaigning  nothing, or one key for 1 s        the first key, and then the other one
    #   leading      one key for the full lease         the other key, after a third of the lease
    #   lost         its key, since work may still run  nothing
    #   ending       nothing: the key is being released nothing
    class LeadState < Hold
      CANDIDATE_PAUSE = 0.01 # before a candidate asks again, unless it has met a leader
      MAX_CANDIDATE_WAIT = 120.0 # in one acquire, because the margin of a deadline grows with the wait
      MAX_UNCHECKED_WAIT = 1.0 # Before a longer wait, a candidate compares its full lease with the servers' limit.

      def initialize(broker, request, observer)
        super
        @phase = :campaigning
        @index = 0 # of the key that is held, or else of the key to wait for
        @held = nil
        @ask_at = @limit_at = NEVER
        @checks = [] # releases under way, whose answer "not held" shows a gap in the tenure
        @repeats = [] # of unconfirmed releases; here "not held" shows a gap only until the key's deadline
      end

      def start(now, _owner = nil)
        return if @finished

        @wait_until = now + @request.wait
        @ask_at = now
        @broker.tickers[self] = true
        tick(now)
      end

      def cancel(now)
        give_up(Broker::CANCELLED, now) if @phase == :campaigning
      end

      def release(now)
        return if @releasing

        check_deadline(now)
        @releasing = true
        stop_asking(:ending, now)
        @checks << @broker.release(@held, self, now) if @held
        maybe_finish
      end

      def leave_to_lease(now)
        super
        withdraw(now)
      end

      def close(now)
        return if @left_to_lease

        @phase == :campaigning ? cancel(now) : release(now)
      end

      # The lead is not extended any more, because its next key would have no release at close.
      def stop_at_exit(now)
        cancel(now)
        return if @left_to_lease || @phase == :ending

        leave_to_lease(now)
        @held
      end

      # Does what is due, and returns when to call it again.
      def tick(now)
        check_deadline(now)
        return release_at if @phase == :lost

        ask_next(now) if now >= @ask_at
        @phase == :leading ? [@ask_at, @deadline].min : @ask_at
      end

      def acquire_settled(acquire, now)
        @acquire = nil
        check_deadline(now)
        acquire.failure ? refused(acquire.failure, now) : granted(acquire, now)
        @broker.wake_by(tick(now))
      end

      def release_settled(release, now)
        check_deadline(now)
        shows_gap = @checks.delete(release) || (@repeats.delete(release) && now < release.acquire.deadline)
        case release.failure&.outcome
        when "not-held" then lose("its key was released by force, or the server has lost it", now) if shows_gap
        when "unconfirmed" then unconfirmed(release, now)
        end
        maybe_finish
      end

      def grant_expired(now)
        check_deadline(now)
      end

      private

      def ask_next(now)
        return ask(1 - @index, @deadline - now, @request.lease, now) if @phase == :leading

        wait = @request.wait.zero? ? 0.0 : (@wait_until - now).clamp(0.001, MAX_CANDIDATE_WAIT)
        ask(@index, wait, Limits::CANDIDATE_LEASE, now)
      end

      def ask(index, wait, lease, now)
        @ask_at = NEVER
        @acquire = Acquire.new(self, "#{@key}#lead.#{index}".b, wait, lease, now)
        @acquire.tells_age = @phase == :leading
        if @request.default_lease
          @acquire.shortest_lease_millis = Limits::MIN_LEAD_LEASE * 1000
        elsif @phase == :campaigning && wait > MAX_UNCHECKED_WAIT
          @acquire.lead_lease_millis = Acquire.millis_of(@request.lease)
        end
        @broker.acquire(@acquire, now)
      end

      def granted(grant, now)
        return @broker.release(grant, nil, now) if @left_to_lease || %i[lost ending].include?(@phase)
        return change_keys(grant, now) if @held && now < @held.deadline && grant.domain == @held.domain
        return reject_second_key(grant, now) if @held

        @held = grant
        ask(1 - @index, 0.0, @request.lease, now)
      end

      def reject_second_key(grant, now)
        @broker.release(grant, nil, now)
        return lose("the server has restarted, or another one has taken its place", now) if @phase == :leading

        campaign_again(Failure.new("busy", "not granted: the second key came too late"), now)
      end

      # Keys are also changed just before the limit, because one with under a second left looks like a candidate's.
      def change_keys(grant, now)
        release = @broker.release(@held, self, now)
        @held = grant
        @index = 1 - @index
        @ask_at = grant.deadline - (grant.lease_millis / 1000.0 * 2 / 3)
        @limit_at = now + @request.limit if @phase == :campaigning && @request.limit
        @deadline = [grant.deadline, @limit_at].min
        if @phase == :leading
          @checks << release
          @observer.extended(self, @deadline)
        else
          @phase = :leading
          @observer.granted(self, grant.token, @deadline)
        end
      end

      def refused(failure, now)
        if @phase == :campaigning
          # If only some nodes refuse this client, another node may still come back and serve it.
          locked_out = failure.outcome == "misconfigured" && @broker.router.refused_everywhere?
          locked_out || failure.outcome == "invalid" ? give_up(failure, now) : campaign_again(failure, now)
        elsif @phase == :leading && failure.outcome == "invalid"
          lose(failure.detail, now)
        elsif @phase == :leading && !@left_to_lease
          @ask_at = now + CANDIDATE_PAUSE
        end
      end

      # Chooses where a candidate waits next, or gives up at the end of its wait.
      def campaign_again(failure, now)
        refused_index = @held ? 1 - @index : @index
        drop_key(now)
        return give_up(failure, now) if now >= @wait_until

        # Only a leader has a longer lease than a candidate. Candidates in both queues would keep both keys held.
        met_leader = failure.outcome == "timeout" && failure.detail > Limits::CANDIDATE_LEASE
        @index = met_leader ? refused_index : 0
        @ask_at = met_leader ? now : now + CANDIDATE_PAUSE
      end

      def unconfirmed(release, now)
        grant = release.acquire
        if @phase == :leading && now < grant.deadline # The next change of keys needs this key.
          @repeats << @broker.release(grant, self, now)
          @repeats.last.earlier = release.earlier
        elsif grant == @held
          @unconfirmed = release.failure
        end
      end

      def check_deadline(now)
        lose(reason_for_deadline, now) if @phase == :leading && now >= @deadline
        return unless @phase == :lost

        drop_key(now) if now >= release_at
        @broker.tickers.delete(self) if release_at == NEVER
      end

      # Returns nil for an end that the program has asked for, which the Lock explains.
      def reason_for_deadline
        return if @left_to_lease || @deadline >= @limit_at

        obstacles = @broker.router.routes.empty? ? @broker.router.obstacles : ""
        obstacles = "this process was paused, or the server did not answer" if obstacles.empty?
        "the lease ended before the next one was granted: #{obstacles}"
      end

      # Returns when the key of a lost lead is released although its work may still run. That is at the limit.
      def release_at
        @held && !@left_to_lease && @limit_at < @held.deadline ? @limit_at : NEVER
      end

      # Ends the tenure for good.
      def lose(reason, now)
        stop_asking(:lost, now) if @phase == :leading
        finish(Failure.new("ended", reason, @broker.router.cause))
        check_deadline(now)
        @broker.wake_by(release_at) if @phase == :lost
      end

      def give_up(failure, now)
        stop_asking(:ending, now)
        drop_key(now)
        finish(failure)
      end

      def drop_key(now)
        @broker.release(@held, nil, now) if @held
        @held = nil
      end

      def stop_asking(phase, now)
        @phase = phase
        @broker.tickers.delete(self) if phase == :ending
        withdraw(now)
      end

      def withdraw(now)
        @ask_at = NEVER
        @broker.cancel(@acquire, now) if @acquire
      end

      def maybe_finish
        finish(@unconfirmed) if @releasing && @checks.empty?
      end
    end
  end
end

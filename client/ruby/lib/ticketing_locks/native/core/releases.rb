# frozen_string_literal: true

module Ticketing
  module Native
    # A grant that is being given back, or an acquire that is being recalled.
    class Release
      # +listener+ is nil if nobody waits for the outcome.
      attr_reader :listener, :acquire, :owner
      # +connection+ carries the current attempt. +earlier+ is nil until an attempt is left without an answer.
      attr_accessor :token, :give_up_at, :retry_at, :connection, :earlier, :settled, :failure
      # The server only notes such a release, and carries it out when the connection ends.
      attr_accessor :at_close

      def initialize(listener, acquire, token, give_up_at)
        @listener = listener
        @acquire = acquire
        @owner = acquire.owner # The acquire gets another owner for its next attempt.
        @token = token
        @give_up_at = give_up_at
      end

      # Counts the current attempt among the earlier ones. With +lost+, its answer will not come any more.
      def leave_attempt(lost: false)
        return unless connection

        @earlier ||= ReleaseAttempts.new
        earlier.add(lost ? nil : connection)
        @connection = nil
      end
    end

    # Sends releases and recalls until a leader answers them.
    class Releases
      RELEASE_TIME = 5.0 # until a holder's release is given up
      RESEND_AFTER = 1.0 # without an answer
      REFUSAL_PAUSE = 0.1
      # How long "not held" waits for "released" on another connection. A server that stood still reads all its
      # connections at once, and may carry out a later attempt before the first.
      OVERTAKE_PATIENCE = 0.25
      MAX_UNATTENDED = 65_536 # Beyond so many releases, a grant that nobody wants is left to its lease.
      NOT_HELD = Failure.new("not-held").freeze

      # Each release is appended to +settled+ when it has its outcome.
      def initialize(router, settled)
        @router = router
        @settled = settled
        @by_owner = {}
      end

      def empty? = @by_owner.empty?

      def start(release, now)
        @by_owner[release.owner] = release
        attempt(release, now)
      end

      # Releases the current attempt of an acquire, until that is answered or the grant has ended by itself.
      def take_back(acquire, token, now)
        release = @by_owner[acquire.owner]
        if release.nil?
          release = Release.new(nil, acquire, token, now + [RELEASE_TIME, acquire.may_stand(now)].max)
          start(release, now) if @by_owner.size < MAX_UNATTENDED
        elsif token != Wire::RECALL_TOKEN # The recall may have overtaken the acquire.
          release.token = token
          attempt(release, now)
        end
        release
      end

      # Takes "released" or "not held". Returns whether the release waits for the answers to other attempts.
      def answered(connection, reply, now)
        release = @by_owner[reply.owner]
        return false unless release && release.token == reply.token

        if reply.op == Wire::RELEASED
          settle(release, nil)
        elsif release.earlier && release.listener
          repeat_not_held(release, connection, now)
        else
          settle(release, NOT_HELD)
        end
        !release.settled
      end

      # Takes "noted". An ordinary release may have replaced the release at close meanwhile.
      def noted(reply)
        release = @by_owner[reply.owner]
        settle(release, nil) if release&.at_close
      end

      # Takes a busy or error reply, which answers the oldest open attempt on its connection.
      def refused(connection, reply, now)
        release = @by_owner[reply.owner]
        return unless release

        had_no_effect = reply.op == Wire::BUSY
        if release.earlier&.refused(connection, had_no_effect)
          maybe_conclude(release, now) if release.earlier.gone?
        elsif release.connection == connection
          had_no_effect ? release.connection = nil : release.leave_attempt(lost: true)
          release.retry_at = now + [REFUSAL_PAUSE, reply.millis / 1000.0].max
        end
      end

      # Repeats and gives up what is due, and returns when to call it again.
      def advance(now)
        @by_owner.values.map { |release| advance_release(release, now) }.min || NEVER
      end

      private

      def advance_release(release, now)
        if release.earlier&.gone?
          maybe_conclude(release, now)
        elsif now >= release.give_up_at
          release.leave_attempt
          settle(release, Failure.new("unconfirmed", nil, @router.cause))
        elsif now >= release.retry_at || misrouted?(release)
          attempt(release, now)
        end
        return NEVER if release.settled

        release.retry_at > now ? [release.retry_at, release.give_up_at].min : release.give_up_at
      end

      def misrouted?(release)
        !release.connection.nil? && @router.routes.any? && !@router.routes.include?(release.connection)
      end

      def repeat_not_held(release, connection, now)
        grant = release.acquire
        release.leave_attempt
        release.earlier.not_held(connection, now < grant.deadline && grant.domain == @router.domain)
        release.give_up_at = [release.give_up_at, now + OVERTAKE_PATIENCE].min unless release.earlier.excusable?
        maybe_conclude(release, now)
      end

      # Settles a release that was answered "not held", unless it is worth waiting for its other attempts.
      def maybe_conclude(release, now)
        attempts = release.earlier
        attempts.lose_all if now >= release.give_up_at
        settle(release, attempts.released? ? nil : NOT_HELD) unless attempts.any_open?
      end

      def attempt(release, now)
        route = choose_route(release)
        release.leave_attempt
        release.connection = route
        release.retry_at = route ? now + RESEND_AFTER : now
        return unless route

        route.has_notes = true if release.at_close
        operation = release.at_close ? Wire::RELEASE_AT_CLOSE : Wire::RELEASE
        route.output << Wire.release(release.acquire.key, release.owner, release.token, operation)
        route.wrote_at = now
      end

      # Prefers another route than that of the last attempt. A connection on which the acquire is still in flight
      # would refuse its owner.
      def choose_route(release)
        chosen = nil
        @router.routes.each do |route|
          next if route.acquires.key?(release.owner)

          chosen = route if chosen.nil? || chosen == release.connection
        end
        chosen
      end

      def settle(release, failure)
        release.failure = failure
        release.settled = true
        @by_owner.delete(release.owner)
        @settled << release
      end
    end
  end
end

# frozen_string_literal: true

module Ticketing
  module Native
    # One lock at the broker, from its acquire to its release. It tells its +observer+ of the grant, and then once of
    # its end: a refusal, the end of the lease, or the outcome of the release.
    class Hold
      # The bytes of the key.
      attr_reader :key

      def initialize(broker, request, observer)
        @broker = broker
        @request = request
        @key = request.key.b
        @observer = observer
        @acquire = nil
        @releasing = @left_to_lease = @finished = false
      end

      # +owner+ is given if the acquire has been sent already. A second call has no effect.
      def start(now, owner = nil)
        return if @acquire || @finished

        @acquire = Acquire.new(self, @key, @request.wait, @request.lease, now)
        @acquire.shortest_lease_millis = Limits::MIN_LEASE * 1000 if @request.default_lease
        @broker.acquire(@acquire, now, owner)
      end

      # Ends the wait. It has no effect on a grant.
      def cancel(now)
        @acquire ? @broker.cancel(@acquire, now) : finish(Broker::CANCELLED)
      end

      # Gives the grant back. A second call has no effect.
      def release(now)
        return if @releasing || !@acquire

        @releasing = true
        held = now < @acquire.deadline
        @broker.release(@acquire, held ? self : nil, now)
        finish(Failure.new("ended")) unless held
      end

      # Ends a hold that came too late to start, because the client is closing.
      def refuse
        finish(Failure.new("closed")) unless @acquire
      end

      def leave_to_lease(_now)
        @left_to_lease = true
      end

      # Gives back whatever it has or still gets, unless that was left to its lease.
      def close(now)
        return if @left_to_lease

        @acquire.token ? release(now) : cancel(now)
      end

      # Stops asking. Returns the grant that the end of the process must release, or nil.
      def stop_at_exit(now)
        cancel(now)
        @acquire if @acquire.token && !@left_to_lease
      end

      def acquire_settled(acquire, _now)
        return finish(acquire.failure) if acquire.failure

        @observer.granted(self, acquire.token, acquire.deadline)
      end

      def release_settled(release, _now)
        finish(release.failure)
      end

      def grant_expired(_now)
        finish(Failure.new("ended"))
      end

      private

      def finish(failure)
        return if @finished

        @finished = true
        @observer.finished(self, failure)
      end
    end
  end
end

# frozen_string_literal: true

module Ticketing
  module Native
    # A request for a key, over all its attempts. It is parked, or in flight on +connection+, or +settled+.
    class Acquire
      TRY_FOR = 1.0 # how long an acquire with a wait of 0 looks for a serving node
      MIN_PAUSE = 0.05 # before a node is asked again
      MAX_PAUSE = 1.0
      REPLY_PATIENCE = 10.0 # after the end of the wait
      ORPHAN_WAIT = 20.0 # A server notices within this time that a connection is silent.
      DEADLINE_MARGIN = 0.05

      attr_reader :listener, :key, :lease_millis, :began, :give_up_at
      # These describe the current attempt. +due_at+ is when its reply is given up, or after a withdrawal, when the
      # attempt is recalled.
      attr_accessor :owner, :connection, :due_at
      # These describe the attempt before: the address that refused it, why, and the Release that takes it back.
      attr_reader :refuser, :reason, :recall
      # These are the outcome. A grant has no +failure+.
      attr_accessor :settled, :failure, :token, :deadline, :domain
      # If this is set, the lease is cut to the longest of the domain, but not below this.
      attr_writer :shortest_lease_millis
      # How long a standby had waited before this request.
      attr_writer :earlier_age

      def self.millis_of(lease)
        ((lease * 1000) + 1e-6).to_i # 1.001 * 1000 is a little less than 1001.
      end

      # Returns a moment before which the lease of a grant cannot have ended, whatever the server's clock says.
      def self.deadline(sent_at, waited_millis, lease_millis, now)
        waited = [waited_millis / 1000.0, now - sent_at].min
        sent_at + (waited * 0.999) + (lease_millis / 1000.0 * 0.99) - DEADLINE_MARGIN
      end

      def initialize(listener, key, wait, lease, now)
        @listener = listener
        @key = key
        @wait = wait
        @lease_millis = Acquire.millis_of(lease)
        @began = now
        @give_up_at = now + (wait.zero? ? TRY_FOR : wait)
        @earlier_age = 0.0
        @ask_at = @hop_at = 0.0 # when the refuser may be asked again, and when another node may
        @pause = MIN_PAUSE
      end

      def waits? = @wait.positive?

      def short? = false

      # The grant for which an Extension asks for a new lease.
      def extends = nil

      # When the last attempt was sent, or else when the request was made.
      def asked_at = @sent_at || @began

      # Returns whether an attempt may have been granted in spite of an error reply with this code.
      def indeterminate?(code) = !Wire::INVALID_CODES.cover?(code)

      # Returns whether the attempt before may still hold the key.
      def recalling? = !@recall.nil? && !@recall.settled

      def may_ask?(route, now)
        return false if @shortest_lease_millis && !route.longest_lease_millis

        now >= (route.peer.address == @refuser ? @ask_at : @hop_at)
      end

      # Returns the next time at which a parked acquire may be sent.
      def next_chance(now)
        [@ask_at, @hop_at].select { |time| time > now }.min || NEVER
      end

      # Starts an attempt with a new owner.
      def send_on(route, owner, now)
        if @shortest_lease_millis
          @lease_millis = [@lease_millis, [route.longest_lease_millis, @shortest_lease_millis].max].min
        end
        age = now - @began
        wait_millis = waits? ? [((@wait - age) * 1000).ceil, 1].max : 0
        age_millis = waits? ? [((age + @earlier_age) * 1000).floor, Wire::MAX_AGE_MILLIS].min : 0
        @hop_at = now + MIN_PAUSE if @owner # Two nodes that refuse must not be asked in turn without a pause.
        @owner = owner
        @connection = route
        @sent_at = route.wrote_at = now
        @due_at = now + (wait_millis / 1000.0) + REPLY_PATIENCE # That is after the next ping, which causes a sweep.
        write(route, wait_millis, age_millis)
      end

      # Ends the current attempt. +recall+ takes back what it may have been granted.
      def retry_later(reason, recall)
        @connection = @refuser = nil
        @reason = reason
        @recall = recall
      end

      # Sets when the refuser may be asked again. +jitter+ is a random number from 0 to 1, so that clients which were
      # refused together do not return together.
      def pause(refuser, advised_millis, jitter, now)
        seconds = [advised_millis / 1000.0, MIN_PAUSE].max
        if advised_millis.zero?
          seconds = @pause
          @pause = [2 * @pause, MAX_PAUSE].min
        end
        room = (give_up_at - now - seconds).clamp(0, [seconds, MAX_PAUSE].min)
        @ask_at = now + seconds + (jitter * room / 2)
        @refuser = refuser
      end

      def deadline_of_grant(waited_millis, now)
        Acquire.deadline(@sent_at, waited_millis, @lease_millis, now)
      end

      # Returns for how many seconds the grant of an unanswered attempt may stand.
      def may_stand(now)
        waiting = (@began + @wait - now).clamp(0, ORPHAN_WAIT)
        (waiting + (@lease_millis / 1000.0 * 1.01) + DEADLINE_MARGIN).round(3)
      end

      private

      def operation = Wire::ACQUIRE

      def write(route, wait_millis, age_millis)
        route.acquires[@owner] = self
        route.output << Wire.acquire(@key, @owner, wait_millis, @lease_millis, age_millis, operation)
      end
    end
  end
end

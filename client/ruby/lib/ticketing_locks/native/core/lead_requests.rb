# frozen_string_literal: true

module Ticketing
  module Native
    # An acquire whose grant can be extended.
    class LeadAcquire < Acquire
      # Returns whether the grant has the short lease, and not the one that was asked for.
      def short? = @short

      def deadline_of_grant(waited_millis, now)
        @short = waited_millis >= Wire::LONG_WAIT_MILLIS
        Acquire.deadline(@sent_at, waited_millis, @short ? Wire::SHORT_LEASE_MILLIS : @lease_millis, now)
      end

      private

      def operation = Wire::LEAD
    end

    # Asks for a new lease for the grant of a lead. It is parked and repeated like an acquire. Its owner holds nothing,
    # so it is never withdrawn or recalled, and it does not count as in flight.
    class Extension < Acquire
      attr_reader :extends

      def initialize(listener, grant, lease, give_up_at, now)
        super(listener, grant.key, 0.0, lease, now)
        @extends = grant
        @give_up_at = give_up_at
      end

      def may_ask?(route, now) = now < give_up_at && super

      # After a code that is new, the lead ends.
      def indeterminate?(code) = code == Wire::INDETERMINATE

      private

      def write(route, _wait_millis, _age_millis)
        route.extensions[owner] = self
        route.output << Wire.extension(key, owner, lease_millis, extends.owner)
      end
    end

    # An extension that turns its lead into a mark. Its caller waits, so even its last attempt ends at +give_up_at+.
    class Mark < Extension
      PATIENCE = 5.0

      def send_on(route, owner, now)
        super
        @due_at = give_up_at
      end
    end
  end
end

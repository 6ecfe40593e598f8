# frozen_string_literal: true

module Ticketing
  module Native
    # The client without its sockets and its clock. It sees each acquire through: it parks, sends, retries, withdraws
    # and recalls it. After any input, and at +wake_at+, the caller calls #advance. Then the caller runs the commands
    # of the +router+, and writes the output of its connections.
    class Broker
      WITHDRAWAL_PATIENCE = 1.0 # before the acquire is recalled on another connection
      STALL = 1.0 # A sweep that is so late shows that the process stood still. The servers get as long to be heard.
      QUIET_OUTAGE = 15.0 # of waiting for a serving node, before that is logged. No failover takes so long.
      MAX_CLAIMS = 65_536 # that wait or are held
      # A sweep looks at all claims. With more than so many, sweeps that can wait are at least so many seconds apart.
      MANY_CLAIMS = 100
      SWEEP_PAUSE = 0.01
      CANCELLED = Failure.new("cancelled").freeze

      # The keys of +tickers+ are the listeners that have times of their own. Each sweep calls their +tick+.
      attr_reader :router, :wake_at, :tickers

      # +random+ gives jitter. The block gets the time and returns a new owner, which must not be predictable.
      def initialize(addresses, random, default: false, &new_owner)
        @router = Router.new(addresses, random, default: default) do |now|
          @held.each_key.any? { |grant| now < grant.deadline }
        end
        @random = random
        @new_owner = new_owner
        @wake_at = 0.0
        @tickers = {}.compare_by_identity
        @news = [] # settled requests whose listeners have not been told
        @releases = Releases.new(@router, @news)
        @unsettled = {}.compare_by_identity # acquires, in the order in which they were made
        @held = {}.compare_by_identity # grants, until their release or deadline
        @any_parked = false
        @lacks_room = false # A parked acquire waits for another one to be answered.
        @warn_at = nil # when an outage is logged; nil while a node serves or no call waits
        @warned_of_outage = false # An outage has been logged since a node last served.
      end

      # +owner+ is that of a first attempt which the caller has sent on #lendable_route.
      def acquire(acquire, now, owner = nil)
        if @unsettled.size + @held.size >= MAX_CLAIMS && !acquire.extends
          return settle(acquire, Failure.new("busy", "this program waits for or holds #{MAX_CLAIMS} locks already"))
        end

        @unsettled[acquire] = true
        route = route_for(acquire, now) unless @any_parked
        route ? attempt(acquire, route, now, owner) : park(now)
      end

      # Settles an acquire as cancelled, unless it is settled. A grant that still comes is given back.
      def cancel(acquire, now)
        abandon(acquire, CANCELLED, now) unless acquire.settled
      end

      def release(grant, listener, now)
        release = Release.new(listener, grant, grant.token, now + Releases::RELEASE_TIME)
        @releases.start(release, now)
        @held.delete(grant)
        wake_by(now + Releases::RESEND_AFTER)
        release
      end

      # Leaves a grant to its lease, and keeps nothing of it.
      def forget(grant)
        @held.delete(grant)
      end

      # Has all listeners give back what they have asked for.
      def close(now)
        listeners.each { |listener| listener.close(now) }
      end

      # Has all listeners stop asking, and has the server note the release of their grants, which stay held.
      def release_at_close(now)
        listeners.filter_map { |listener| listener.stop_at_exit(now) }.each do |grant|
          release = Release.new(nil, grant, grant.token, now + Releases::RELEASE_TIME)
          release.at_close = true
          @releases.start(release, now)
        end
        wake_by(now + Releases::RESEND_AFTER)
      end

      # Returns whether no request waits to be sent or answered.
      def idle?
        @unsettled.empty? && @releases.empty? && @news.empty? && router.connections.all? { |c| c.acquires.empty? }
      end

      # Returns the connection on which any new acquire would be sent at once, or nil. The broker is idle.
      def lendable_route
        route, other = router.routes
        return if route.nil? || other || @any_parked || router.two_domains? || @held.size > MAX_CLAIMS / 2

        route if route.longest_lease_millis && route.room? && route.output.empty? && route.unread.empty?
      end

      def wake_by(time)
        @wake_at = time if time < @wake_at
      end

      # Takes bytes that came behind the welcome. Raises ConnectError if the stream cannot be trusted any more.
      def received(connection, data, now)
        connection.read_at = now
        data = connection.unread + data unless connection.unread.empty?
        return connection.unread = data.dup unless connection.opened_at

        connection.unread = Wire.each_reply(data) { |reply| handle_reply(connection, reply, now) }
        park(now) if @lacks_room
      end

      # Tells the listeners what has been settled, and does what is due.
      def advance(now)
        while (request = @news.shift) || now >= @wake_at
          case request
          when nil then sweep(now)
          when Acquire then request.listener.acquire_settled(request, now)
          else request.listener ? request.listener.release_settled(request, now) : wake_by(now) # after a recall
          end
        end
      end

      private

      def listeners = tickers.keys | (@unsettled.keys + @held.keys).map(&:listener)

      def sweep(now)
        router.reprieve_until = now + STALL if now > @wake_at + STALL
        @wake_at = NEVER
        wake_by(router.advance(now))
        while (ended = router.ended.shift)
          ended.unanswered.each { |acquire| lose(ended.take(acquire.owner), ended.peer.error&.message, now) }
        end
        router.connections.flat_map(&:unanswered).each { |sent| watch_reply(sent, now) }
        wake_by(@releases.advance(now))
        unpark(now)
        tickers.dup.each_key { |ticker| wake_by(ticker.tick(now)) }
        expire_grants(now)
        maybe_warn_of_outage(now)
      end

      # Logs once in each outage that calls have been waiting for a serving node.
      def maybe_warn_of_outage(now)
        served = router.routes.any? && !router.two_domains?
        @warned_of_outage = false if served
        if served || @warned_of_outage || router.warned_of_refusal? || !call_waits?
          @warn_at = nil
          return
        end

        @warn_at ||= now + QUIET_OUTAGE
        return wake_by(@warn_at) if now < @warn_at

        @warned_of_outage = true
        router.warnings << "still waiting, but no server that grants locks is reachable: #{router.obstacles}"
      end

      # A standby also waits between two of its requests.
      def call_waits? = @unsettled.any? || tickers.each_key.any?(&:standby?)

      def watch_reply(acquire, now)
        due = [acquire.due_at, router.reprieve_until].max
        if now < due
          wake_by(due)
        elsif !acquire.settled
          abandon(acquire, Failure.new("unknown", acquire.may_stand(now)), now)
        elsif router.routes.any? { |route| route != acquire.connection }
          acquire.due_at = NEVER # Its grant may be stuck on its connection.
          @releases.take_back(acquire, Wire::RECALL_TOKEN, now)
        end
      end

      def expire_grants(now)
        expired, running = @held.keys.partition { |grant| now >= grant.deadline }
        expired.each do |grant|
          @held.delete(grant)
          grant.listener.grant_expired(now)
        end
        earliest = running.size < MANY_CLAIMS ? now : now + SWEEP_PAUSE
        wake_by([running.map(&:deadline).min, earliest].max) if running.any?
      end

      def park(now)
        @any_parked = true
        wake_by(@unsettled.size < MANY_CLAIMS ? now : now + SWEEP_PAUSE)
      end

      # Sends the parked acquires that may go. None overtakes an earlier one for its key.
      def unpark(now)
        @any_parked = @lacks_room = false
        blocked_keys = {}
        connecting = router.connecting?
        hopeless = router.domain.nil? && router.refused_everywhere?
        @unsettled.keys.reject(&:connection).each do |acquire|
          route = route_for(acquire, now) unless acquire.waits? && blocked_keys[acquire.key]
          give_up_at = give_up_time(acquire, connecting || (route && !acquire.refuser))
          next attempt(acquire, route, now) if route && (now < give_up_at || !acquire.owner)
          next settle(acquire, failure_of_parked(acquire, now)) if now >= give_up_at || hopeless

          @any_parked = true
          blocked_keys[acquire.key] = true if acquire.waits?
          wake_by([acquire.next_chance(now), give_up_at].min)
        end
      end

      # A short wait must not fare worse than a wait of 0 because a connection is being made.
      def give_up_time(acquire, promising)
        promising ? [acquire.give_up_at, acquire.began + Acquire::TRY_FOR].max : acquire.give_up_at
      end

      def failure_of_parked(acquire, now)
        return Failure.new("unknown", acquire.may_stand(now), router.cause) if acquire.recalling?

        reasons = [acquire.reason]
        reasons << router.obstacles if router.routes.empty? || router.two_domains? || router.connecting?
        reason = (reasons - [nil, ""]).join("; ")
        reason = "too many acquires are under way" if reason.empty?
        Failure.new(router.refused_where_answered? ? "misconfigured" : "busy", "not granted: #{reason}", router.cause)
      end

      # Returns the connection on which an acquire may be sent now, or nil.
      def route_for(acquire, now)
        return if router.two_domains? || acquire.recalling?

        index = router.routes.index do |route|
          @lacks_room = true unless route.room?
          (route.room? || acquire.extends) && acquire.may_ask?(route, now)
        end
        router.routes[index] if index
      end

      def attempt(acquire, route, now, owner = nil)
        acquire.send_on(route, owner || @new_owner.call(now), now)
      end

      def handle_reply(connection, reply, now)
        case reply.op
        when Wire::GRANTED then handle_grant(connection, reply, now)
        when Wire::RELEASED, Wire::NOT_HELD then wake_by(now) if @releases.answered(connection, reply, now)
        when Wire::NOTED then @releases.noted(reply)
        when Wire::TIMEOUT, Wire::BUSY, Wire::ERROR then handle_refusal(connection, reply, now)
        when Wire::PONG then handle_pong(connection, reply, now)
        when Wire::NODE
          router.learn(connection, reply.code, reply.text, reply.token)
          wake_by(now)
        when Wire::MOVED
          router.moved(connection, reply.text, reply.token, now)
          wake_by(now)
        else raise ConnectError, "the server sends a malformed reply: operation #{reply.op}"
        end
      end

      def handle_pong(connection, reply, now)
        return unless reply.owner == Wire::FEATURES_OWNER

        connection.take_features(reply.token)
        wake_by(now)
      end

      def handle_grant(connection, reply, now)
        raise ConnectError, "the server sends a malformed reply: a grant has the token 0" if reply.token.zero?

        acquire = connection.take(reply.owner)
        return unless acquire
        return handle_extension(acquire, reply.token, now) if acquire.extends

        deadline = acquire.deadline_of_grant(reply.millis, now)
        if acquire.settled || now >= deadline
          return lose(acquire, "the grant came too late to be used, and was given back", now, reply.token)
        end

        acquire.token = reply.token
        acquire.deadline = deadline
        acquire.domain = router.domain
        @held[acquire] = true
        wake_by(deadline)
        settle(acquire, nil)
      end

      # Stores the new deadline in the grant, where a release and a change of domain look for it.
      def handle_extension(extension, token, now)
        grant = extension.extends
        deadline = extension.deadline_of_grant(0, now)
        return settle(extension, Failure.new("timeout", 0.0)) if token != grant.token
        return settle(extension, Failure.new("unknown", extension.may_stand(now))) if now >= deadline

        grant.deadline = [grant.deadline, deadline].max
        @held[grant] = true
        settle(extension, nil)
      end

      def handle_refusal(connection, reply, now)
        if (acquire = connection.take(reply.owner))
          refuse(acquire, connection.peer.address, reply, now)
        elsif reply.op == Wire::ERROR && reply.owner.zero?
          raise ConnectError, complaint(reply)
        elsif reply.op != Wire::TIMEOUT
          @releases.refused(connection, reply, now)
          wake_by(now + Acquire::MIN_PAUSE)
        end
      end

      def refuse(acquire, address, reply, now)
        if reply.op == Wire::ERROR && acquire.indeterminate?(reply.code)
          lose(acquire, "#{address}: #{complaint(reply)}", now)
          return acquire.pause(address, 0, @random.rand, now)
        end
        return if acquire.settled

        failure = final_failure(reply)
        return settle(acquire, failure) if failure

        acquire.retry_later("#{address}: #{Wire.busy_reason(reply)}", nil)
        acquire.pause(address, reply.millis, @random.rand, now)
        park(now)
      end

      # Returns nil for a refusal after which the request is sent again.
      def final_failure(reply)
        return Failure.new("timeout", reply.millis / 1000.0) if reply.op == Wire::TIMEOUT

        Failure.new("invalid", complaint(reply)) if reply.op == Wire::ERROR
      end

      def complaint(reply)
        "the server says: #{reply.text.empty? ? "error #{reply.code}" : Ticketing.escape(reply.text)}"
      end

      # Takes back what an attempt may have been granted. An unsettled acquire is sent again after that.
      def lose(acquire, reason, now, token = Wire::RECALL_TOKEN)
        acquire.retry_later(reason, acquire.extends ? nil : @releases.take_back(acquire, token, now))
        park(now)
      end

      def abandon(acquire, failure, now)
        settle(acquire, failure)
        return park(now) unless acquire.connection # Later acquires of its key may have waited for it.
        return acquire.connection.take(acquire.owner) if acquire.extends

        acquire.connection.output << Wire.release(acquire.key, acquire.owner, Wire::WITHDRAWAL_TOKEN)
        acquire.due_at = now + WITHDRAWAL_PATIENCE
        wake_by(acquire.due_at)
      end

      def settle(acquire, failure)
        acquire.failure = failure
        acquire.settled = true
        @unsettled.delete(acquire)
        @news << acquire
      end
    end
  end
end

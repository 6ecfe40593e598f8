# frozen_string_literal: true

module Ticketing
  module Native
    # Connects the Lock objects of a program with an engine. The ID of a lock is its Hold.
    class NativeTransport < Transport
      def initialize(environment, monitor, log)
        config = Config.new(environment)
        @engine = Engine.new(config, log, self)
        super(monitor, log)
        @locks.compare_by_identity
        @stopped = false
        @untold = {}.compare_by_identity # The keys are locks whose blocks of on_end wait for a thread.
        report_unknown(config.unknown)
        @engine.start
      rescue SettingError => e
        raise Misconfigured, e.message, cause: e.cause
      rescue SystemCallError, ThreadError => e
        raise Busy, "cannot start the client: #{e.message}"
      end

      def ask(lock, request)
        Limits.check(request)
        hold = (request.leads ? LeadState : Hold).new(@engine.broker, request, self)
        lock.asked(self, hold)
        @locks[hold] = lock
        !@over || @locks.delete(hold).nil? # A signal handler may have closed the client.
      end

      def send_request(lock, hold, request)
        ticket = @engine.loan&.acquire(hold, request)
        return lock.granted(ticket.token, ticket.deadline) if ticket

        @engine.post { |now| @engine.closing? ? hold.refuse : hold.start(now) }
      end

      def send_release(lock, hold)
        return release(hold) unless @engine.loan&.release(hold)

        @locks.delete(hold)
        lock.released
      end

      def cancel(hold)
        order { |now| hold.cancel(now) }
      end

      def release(hold)
        order { |now| hold.release(now) }
      end

      def leave(hold)
        order { |now| hold.leave_to_lease(now) }
      end

      def keep(hold, at_exit:)
        order { hold.keep(at_exit: at_exit) }
      end

      def mark(hold, seconds)
        order { |now| hold.mark(seconds, now) }
      end

      def tell_end_later(lock)
        @untold[lock] = true
      end

      def overdue(hold) = hold.overdue

      def wait_for(gate)
        @engine.wait_for(gate)
      end

      def join
        @engine.join unless forked?
      end

      def around_daemon(&block)
        forked? || @stopped ? yield : @engine.standing_still(&block)
      end

      # What follows is for the engine.

      def granted(hold, token, deadline)
        @monitor.synchronize { @locks[hold]&.granted(token, deadline) }
      end

      # Returns whether the lead still lasts.
      def extended(hold, deadline)
        @monitor.synchronize { @locks[hold]&.extended(deadline) }
      end

      def finished(hold, failure)
        @monitor.synchronize do
          lock = @locks.delete(hold)
          next unless lock

          failure ? lock.hear(failure.outcome, explain(failure, lock), failure.cause) : lock.released
        end
      end

      def tell_ends
        return if @untold.empty?

        @monitor.synchronize do
          locks = @untold.keys
          @untold.clear
          locks.each(&:left) # That calls the blocks, or puts the lock back.
        end
      end

      def stopped
        @monitor.synchronize do
          @stopped = true
          end_locks("lost")
        end
      end

      private

      # Returns whether the engine will run the action.
      def order(&action)
        return false if @stopped || @disowned

        @engine.post(&action)
        true
      end

      def explain(failure, lock)
        failure.outcome == "invalid" ? "#{Ticketing.escape(lock.key)}: #{failure.detail}" : failure.detail
      end

      def report_unknown(names)
        return if names.empty?

        warn "ticketing: unknown variables are ignored: #{Ticketing.escape(names.join(', '))}"
      end

      def disown
        @engine.disown
      end

      def shut_down
        @engine.close
      end

      def release_at_close
        @engine.release_at_close
      end

      def resume
        @engine.restart unless @stopped
      end
    end
  end
end

# frozen_string_literal: true

module Ticketing
  # The queues of a MemoryLocks. While anybody holds a key or waits, one thread ends the waits and the leases that are
  # over. A mark needs no thread, because the next request for its key looks at its end.
  class MemoryTransport < Transport
    TICK = 0.01 # seconds

    # A waiter, or with a +limit_at+, the holder or a mark. +due_at+ is the end of its wait or of its lease.
    class Entry
      attr_reader :request, :place
      attr_accessor :due_at, :limit_at, :left_to_lease, :marked

      def initialize(request)
        @request = request
        @place = request.key.b
        @due_at = Ticketing.now + request.wait
      end

      # Starts a new lease, and returns the deadline.
      def renew(now)
        @limit_at ||= now + (request.limit || Float::INFINITY)
        @due_at = now + request.lease
        [due_at, limit_at].min
      end
    end

    def initialize(monitor, log)
      super
      @queues = {} # by key; the holder stands first
      @last_token = 0
    end

    def ask(lock, request)
      Limits.check(request)
      expire_mark(request.key)
      entry = Entry.new(request)
      lock.asked(self, entry)
      @locks[entry] = lock
      queue = (@queues[entry.place] ||= []) << entry
      queue.one? ? grant(entry) : advance(entry, Ticketing.now)
      @timer = Ticketing.background("memory") { keep_time } unless @timer&.alive?
      true
    rescue ThreadError => e # The program is exiting, or has too many threads.
      lock.token ? true : raise(Busy, "cannot wait for #{Ticketing.escape(request.key)}: #{e.message}")
    end

    def release(entry)
      remove(entry, "released")
      true
    end

    def send_release(_lock, entry)
      @monitor.synchronize { release(entry) }
    end

    def cancel(entry)
      remove(entry, "cancelled")
    end

    def leave(entry)
      entry.left_to_lease = true
    end

    def mark(entry, seconds)
      return false if @over || Ticketing.now >= entry.due_at

      entry.marked = entry.left_to_lease = true
      entry.due_at = Ticketing.now + seconds
      @locks.delete(entry)&.released
      true
    end

    def end_lease(key)
      expire_mark(key)
      holder = @queues[key.b]&.first
      remove(holder, "ended") if holder
      !holder.nil?
    end

    def join
      @timer&.join
    end

    private

    def expire_mark(key)
      holder = @queues[key.b]&.first
      advance(holder, Ticketing.now) if holder&.marked
    end

    def keep_time
      sleep TICK while Thread.handle_interrupt(DEFER_INTERRUPTS) { @monitor.synchronize { tick } }
    end

    # Returns whether the timer is still needed.
    def tick
      @queues.values.flatten.each { |entry| advance(entry, Ticketing.now) } unless @over
      @timer = nil if @locks.empty? && !@over
      !@timer.nil? && !@over
    end

    def advance(entry, now)
      if entry.limit_at
        advance_holder(entry, now)
      elsif now >= entry.due_at
        remove(entry, "timeout", [@queues[entry.place].first.due_at - now, 0].max)
      end
    end

    def advance_holder(entry, now)
      if now >= entry.due_at || (now >= entry.limit_at && !entry.left_to_lease)
        remove(entry, "ended")
      elsif entry.request.leads && !entry.left_to_lease && now >= entry.due_at - (entry.request.lease * 2 / 3.0)
        @locks[entry]&.extended(entry.renew(now))
      end
    end

    def grant(entry)
      @locks[entry]&.granted(@last_token += 1, entry.renew(Ticketing.now))
    end

    def remove(entry, outcome, detail = nil)
      queue = @queues[entry.place]
      return unless queue&.delete(entry)

      @locks.delete(entry)&.hear(outcome, detail)
      return @queues.delete(entry.place) if queue.empty?

      grant(queue.first) unless queue.first.limit_at
    end

    def shut_down
      @over = true
    end

    def release_at_close; end

    def resume
      @timer = Ticketing.background("memory") { keep_time }
    end
  end
  private_constant :MemoryTransport
end

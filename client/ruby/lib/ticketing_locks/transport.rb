# frozen_string_literal: true

module Ticketing
  # Has the locks of one Locks, and gets their answers: from the servers, or in a MemoryLocks from its own queues. It
  # belongs to one process. Unless a method says otherwise, its caller holds the monitor. Each transport adds:
  #
  #   ask(lock, request)      notes the request; returns false if another transport must be asked
  #   send_release(lock, id)  gives a grant back for a caller who will wait; the monitor is not held
  #   release(id)             gives a grant back; returns false if no answer will come
  #   cancel(id)              withdraws a request
  #   leave(id)               leaves a grant to its lease
  #   mark(id, seconds)       forgets a lead, and asks for its mark if it lasts; returns false if no answer will come
  #   join                    waits until the transport has stopped; the monitor is not held
  #   shut_down               releases what is held and stops, without waiting for that
  #   release_at_close        has what is held released when this process has ended; the monitor is not held
  #   resume                  starts the threads again in a daemon
  class Transport # :nodoc:
    ALL = ObjectSpace::WeakMap.new
    # A timeout searches only so many locks for its holder, or many timeouts would take quadratic time.
    MAX_SEARCHED = 256

    attr_reader :log

    # Returns a copy of the list, because another thread may add to it.
    def self.all = ALL.keys

    def initialize(monitor, log)
      @monitor = monitor
      @log = log
      @locks = {} # by ID
      @process = Process.pid
      ALL[self] = self
    end

    # A forked process needs a transport of its own.
    def usable?
      close_if_forked if @process != Process.pid
      !@over
    end

    def forked?
      @process != Process.pid
    end

    # Ends the locks of the parent in a forked process, which must not keep the parent's connections open.
    def close_if_forked
      return if @disowned || @process == Process.pid

      @disowned = true
      disown
      @monitor.synchronize { end_locks("forked") }
    end

    # Runs a block that turns the process into a daemon. The monitor is not held.
    def around_daemon
      yield
    end

    # Goes on in a daemon, which has replaced the process +before+ and has none of its threads.
    def adopt(before)
      return if @process != before

      @process = Process.pid
      # The threads that waited for these are gone.
      @locks.values.reject(&:token).each(&:abandon)
      resume
    end

    # Ends what is held or awaited, and then the transport. A release that is under way still gets its answer.
    def close
      close_if_forked
      @over = true
      locks = @locks.values
      locks.each { |lock| lock.hear("closed", nil) if !lock.token || lock.expire }
      shut_down unless forked?
    end

    # Is the finalizer of the Locks. The monitor is not held. Ruby also runs finalizers at the exit, after all at_exit
    # handlers and threads. Those of the program may still take locks or leave them to their lease. A finalizer that is
    # defined now runs after them.
    def finish(_object_id)
      return if forked?
      return shut_down if Thread.main.alive?

      ObjectSpace.define_finalizer(@locks, proc { release_at_close unless forked? })
    end

    # Sends a request that #ask has only noted. The monitor is not held.
    def send_request(_lock, _id, _request); end

    # Has #shut_down leave a lead to its lease, and with +at_exit+ #release_at_close too.
    def keep(_id, at_exit:); end

    # Has a lock try again to call the blocks of Lock#on_end, for which no thread could start.
    def tell_end_later(_lock); end

    # Returns the Failure that says why a lead has not been extended, or nil.
    def overdue(_id) = nil

    # Waits until +gate+ is closed. The monitor is not held.
    def wait_for(gate)
      gate.wait
    end

    # Returns whether one of the locks holds the key that +request+ asks for.
    def holds?(request)
      key = request.key.b
      searched = @locks.values.first(MAX_SEARCHED)
      searched.any? { |lock| lock.key.b == key && lock.expire }
    end

    # The program is exiting, and nobody will answer a thread that already sleeps. The monitor is not held.
    def give_up_waits(releases_too: false)
      @monitor.synchronize do
        @locks.values.select { |lock| lock.awaits_answer? && (releases_too || !lock.token) }.each do |lock|
          lock.abandon
          lock.hear("lost", nil)
        end
      end
    end

    private

    def disown; end

    def end_locks(outcome)
      @over = true
      locks = @locks.values
      @locks.clear
      locks.each { |lock| lock.hear(outcome, nil) }
    end
  end
  private_constant :Transport
end

# frozen_string_literal: true

require_relative "../ticketing_locks"
require_relative "memory_transport"

module Ticketing
  # A Locks for unit tests, which needs no server or network. Time is real. Its locks exclude each other and
  # nothing else: a second MemoryLocks, or a forked process, has queues of its own.
  #
  #   locks = Ticketing::MemoryLocks.new
  #   assert_raises(Ticketing::NotHeld) { locks.lock("order-1234") { locks.end_lease("order-1234") } }
  class MemoryLocks < Locks
    # Ends the lock, the lead or the mark on +key+ as if its lease had run out. The holder's +left+ is 0, its
    # release raises NotHeld, and the next waiter gets its turn. Returns whether anything was held.
    def end_lease(key)
      key = text_of(key)
      @monitor.synchronize { usable_transport(key).end_lease(key) }
    end

    private

    def new_transport
      MemoryTransport.new(@monitor, @log)
    end
  end
end

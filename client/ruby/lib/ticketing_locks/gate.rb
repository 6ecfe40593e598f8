# frozen_string_literal: true

module Ticketing
  # An empty queue that wakes everybody who waits when it is closed. Unlike a mutex, it works inside +trap+.
  #
  # The main thread must not wait in Queue#pop. If a signal handler runs just as that thread falls asleep, Ruby forgets
  # every wakeup that comes during the handler. So the main thread sleeps with a timeout, which Queue#pop lacks before
  # Ruby 3.2.
  class Gate < Queue # :nodoc:
    RECHECK = 0.05

    def wait
      return pop if Thread.current != Thread.main || (Fiber.scheduler && !Fiber.blocking?)

      @main_thread ||= ConditionVariable.new
      @main_thread.wait(self, RECHECK) until closed?
    end

    def close
      super
      @main_thread&.broadcast
    end

    # ConditionVariable#wait calls this in place of Mutex#sleep, when it is ready for a broadcast.
    def sleep(seconds)
      super unless closed?
    end
  end
  private_constant :Gate
end

# frozen_string_literal: true

require "monitor"

module Ticketing
  # A Monitor that also works inside +trap+, where Ruby refuses to wait for one.
  class TrapSafeMonitor # :nodoc:
    def initialize
      @monitor = Monitor.new
    end

    def synchronize
      entered = false
      @monitor.synchronize do
        entered = true
        yield
      end
    rescue ThreadError
      raise if entered

      enter
      begin
        yield
      ensure
        @monitor.exit
      end
    end

    # Runs a block that waits for an answer. A signal handler runs in the main thread, which may have been
    # interrupted while it held the monitor. The client's thread needs the monitor, so the handler lends it out.
    def unlocked
      return yield unless @monitor.mon_owned?

      @monitor.exit
      begin
        yield
      ensure
        enter
      end
    end

    private

    def enter
      Thread.pass until @monitor.try_enter
    end
  end
  private_constant :TrapSafeMonitor
end

# frozen_string_literal: true

# The clock on which all waits and leases are measured.
module Ticketing
  # Test libraries replace Process.clock_gettime, perhaps before this file is loaded. It is a module function, so the
  # original is still there as an instance method.
  READ_CLOCK = Process.instance_method(:clock_gettime).bind(Object.new)
  CLOCK = Process.const_defined?(:CLOCK_BOOTTIME) ? Process::CLOCK_BOOTTIME : Process::CLOCK_MONOTONIC
  private_constant :READ_CLOCK, :CLOCK

  # Seconds on a clock that also runs while the machine is suspended.
  def self.now # :nodoc:
    READ_CLOCK.call(CLOCK)
  end
end

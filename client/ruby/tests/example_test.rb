# frozen_string_literal: true

# Runs the code of example.rb with a buyer that is paused past its lease. It needs a server: client/test ruby.

require_relative "rig"
require_relative "../example"

# One seat is left. The example prints a line between its steps, and the test pauses buyer A in one of those lines.
class ExampleTest < Case
  def setup
    locks.lock("seats-connect", wait: 60) { nil } # A short lease must not have to outlast the first connection.
    @stock = Stock.new(1)
    @lines = []
    @resume = Queue.new
  end

  def test_paused_between_read_and_write
    first = start_paused_at("buyer A: sees 1 free")
    second = Thread.new { buy(locks, @stock, "B") }
    eventually { printed?("buyer B: holds the lock") }
    sleep 0.2 # B reads now, unless the transaction of A keeps it waiting.
    @resume.close
    assert_equal [true, false, 0], [first.value, second.value, @stock.free]
  end

  def test_paused_before_the_check
    first = start_paused_at("buyer A: holds the lock")
    assert buy(locks, @stock, "B")
    @resume.close
    assert_equal [false, 0], [first.value, @stock.free]
    assert printed?("buyer A: refused")
  end

  private

  def start_paused_at(line)
    @pause = line
    Thread.new { buy(locks, @stock, "A", lease: 2) }.tap { eventually { printed?(line) } }
  end

  # Takes the place of Kernel#puts in the example. A buyer B that has read stale data writes after A.
  def puts(line)
    @lines << line
    @resume.pop if line.start_with?(@pause)
    sleep 0.3 if line == "buyer B: sees 1 free"
  end

  def printed?(beginning)
    @lines.any? { |line| line.start_with?(beginning) }
  end
end

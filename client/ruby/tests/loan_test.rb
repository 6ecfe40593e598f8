# frozen_string_literal: true

require_relative "rig"

# A caller who is alone borrows the connection. These tests disturb such a caller at each of its lines in turn.
class LoanTest < Case
  # Runs +call+ once for each line, and sends USR1 at that line. Without LONG=1 it takes only every seventh line.
  AT_EACH_LINE = <<~RUBY.freeze
    def borrow(locks, key)
      loop do
        loans = 0
        trace = TracePoint.new(:call) { |point| loans += 1 if point.method_id == :exchange }
        trace.enable { locks.lock(key, wait: 60) { nil } }
        break if loans == 2
      end
    end

    def at_each_line(prepare, call)
      step = #{ENV['LONG'] ? 1 : 7}
      (rand(step) + 1).step(by: step) do |line|
        prepare.call
        lines = 0
        trace = TracePoint.new(:line) do
          Process.kill(:USR1, $$) if Thread.current == Thread.main && (lines += 1) == line
        end
        trace.enable(&call)
        break if lines < line || line > 250
      end
    end
  RUBY

  def test_handler_takes_and_releases_locks
    assert_prints "[\"ok\"] false\n", <<~'RUBY', before: AT_EACH_LINE
      outcomes, other = [], nil
      trap("USR1") { outcomes << outcome { other.release || locks.lock("#{key}-handler", wait: 60) { nil } } }
      prepare = lambda do
        locks.close
        locks = Ticketing::Locks.new # A client that has revoked a loan makes no other for a while.
        other = locks.lock("#{key}-other", wait: 60)
        borrow(locks, key)
      end
      at_each_line(prepare, proc { outcomes << outcome { locks.lock(key, wait: 60, lease: 200) { nil } } })
      puts "#{outcomes.uniq} #{held?(key)}"
    RUBY
  end

  def test_frequent_signals_cost_one_connection
    assert_prints "1\n", <<~'RUBY', before: AT_EACH_LINE
      lines = []
      lines.define_singleton_method(:info) { |line| push(line) }
      lines.define_singleton_method(:warn) { |line| push(line) }
      borrow(locks = Ticketing::Locks.new(logger: lines), key)
      trap("USR1") { locks.lock("#{key}-handler", wait: 60) { nil } }
      trace = TracePoint.new(:call) { |point| Process.kill(:USR1, $$) if point.method_id == :exchange }
      trace.enable { 20.times { locks.lock(key, wait: 60) { nil } } }
      locks.close
      puts lines.grep(/a signal handler/).size
    RUBY
  end

  # An exception of a handler cannot be deferred. Wherever it strikes, the client goes on, and close frees the key.
  def test_handler_raises
    assert_prints "done\n", <<~RUBY, before: AT_EACH_LINE
      trap("USR1") { raise KeyError }
      prepare = lambda do
        locks.close
        borrow(locks = Ticketing::Locks.new, key)
      end
      at_each_line(prepare, proc do
        outcome { locks.lock(key, wait: 60, lease: 200) { nil } }
        locks.lock("\#{key}-next", wait: 60) { nil }
      rescue KeyError
        nil
      end)
      puts "done"
    RUBY
  end

  # Ctrl-C cannot be deferred either. Here it strikes when the lock counts as released, but nothing has been sent.
  def test_ctrl_c_before_the_release_is_sent
    assert_prints "ok\n", <<~RUBY, before: AT_EACH_LINE
      trap("INT", "DEFAULT")
      borrow(locks, key)
      trace = TracePoint.new(:call) { |point| Process.kill(:INT, $$) if point.method_id == :send_release }
      begin
        trace.enable { locks.lock(key, wait: 60, lease: 200) { nil } }
      rescue Interrupt
        puts outcome { Ticketing::Locks.new.lock(key, wait: 20) { nil } }
      end
    RUBY
  end

  def test_handler_closes
    assert_prints "done\n", <<~RUBY, before: AT_EACH_LINE
      trap("USR1") { locks.close }
      at_each_line(-> { borrow(locks = Ticketing::Locks.new, key) },
                   proc { outcome { locks.lock(key, wait: 60, lease: 200) { nil } } })
      puts "done"
    RUBY
  end

  def test_borrowed_lead_is_extended_or_left_to_its_lease
    assert_prints "true 0.0 ok\n", <<~'RUBY'
      def borrowed_lead(locks, key)
        loop do
          borrowed = false
          trace = TracePoint.new(:return) { |at| borrowed = true if at.method_id == :take_grant && at.return_value }
          lead = trace.enable { locks.lead(key, wait: 60, lease: 3) }
          return lead if borrowed

          lead.release
        end
      end
      kept = borrowed_lead(locks, key)
      left = borrowed_lead(locks, "#{key}-left").tap(&:leave_to_lease)
      locks.lock(left.key, wait: 60) { nil }
      puts "#{kept.left.positive?} #{left.left} #{outcome { kept.release }}"
    RUBY
  end

  def test_borrower_meets_a_holder
    assert_prints "Timeout ok\n", <<~'RUBY', before: AT_EACH_LINE
      other = Ticketing::Locks.new.lock("#{key}-held")
      borrow(locks, key)
      refused = outcome { locks.lock(other.key, wait: 0) }
      borrow(locks, key)
      Thread.new { sleep 0.1 and other.release }
      puts "#{refused} #{outcome { locks.lock(other.key, wait: 60) { nil } }}"
    RUBY
  end
end

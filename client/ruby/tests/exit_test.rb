# frozen_string_literal: true

require_relative "rig"

# Locks that are still held at the exit are released only when the process has ended.
class ExitTest < Case
  PROGRAMS = ENV["LONG"] ? 200 : 8

  # Ruby flushes the file after the last finalizer. The wait is shorter than the lease, so nobody waits for a lease.
  def test_unflushed_counter
    count_in_file({})
  end

  def test_unflushed_counter_over_tls
    count_in_file(start_tls_server.last)
  end

  # The finalizers are defined before and after that of the client, and one of them defines another.
  def test_locks_are_held_while_finalizers_work
    run_program(<<~RUBY) do |io|
      $pause = proc { p([$lock, $lead].all? { |lock| lock.left.positive? }) && $stdin.gets }
      ObjectSpace.define_finalizer($first = Object.new, $pause)
      $lock, $lead = locks.lock(key, lease: 200), locks.lead("\#{key}-lead", lease: 200)
      ObjectSpace.define_finalizer($last = [], proc { ObjectSpace.define_finalizer($late = [], $pause) })
    RUBY
      2.times do
        assert_equal "true\n", io.gets
        sleep 0.1
        assert held? && held?("#{key}-lead")
        io.puts
      end
      assert_empty io.read
    end
    assert_free
    assert_free "#{key}-lead"
  end

  def test_finalizer_releases_and_takes_locks
    assert_prints "ok false ok ok\n", <<~'RUBY'
      lock = locks.lock(key, lease: 200)
      finalizer = proc do
        seen = [outcome { lock.release }, held?(key), outcome { locks.lock("#{key}-late", lease: 200) }]
        puts [*seen, outcome { locks.lock("#{key}-left", lease: 200).leave_to_lease }].join(" ")
      end
      ObjectSpace.define_finalizer($object = Object.new, finalizer)
    RUBY
    assert_free "#{key}-late"
    assert held?("#{key}-left")
  end

  def test_killed_thread_releases_and_takes_a_lock
    assert_prints "ok\nok\n", <<~RUBY
      lock = locks.lock(key, lease: 200)
      thread = Thread.new do
        sleep
      ensure
        puts outcome { lock.release }, outcome { locks.lock(key, wait: 60) { nil } }
      end
      Thread.pass until thread.stop?
    RUBY
  end

  def test_wait_that_cannot_be_interrupted_does_not_hold_up_the_exit
    assert_prints "Unknown\n", <<~RUBY
      locks.lock(key, lease: 200)
      thread = Thread.new { Thread.handle_interrupt(Object => :never) { puts outcome { locks.lock(key, wait: 200) } } }
      Thread.pass until thread.stop?
    RUBY
    assert_free
  end

  # The exit comes just as the client's thread has read the answer.
  def test_answer_that_is_being_read_is_not_lost
    assert_prints "ok\n", <<~RUBY
      lock = locks.lead(key, lease: 200)
      answer_read = Queue.new
      slow_reader = TracePoint.new(:call) do |point|
        next unless point.method_id == :finished

        answer_read.close
        sleep 0.01 while Thread.main.alive?
      end
      slow_reader.enable
      Thread.new { Thread.handle_interrupt(Object => :never) { puts outcome { lock.release } } }
      answer_read.pop
    RUBY
  end

  def test_exit_of_a_forked_process_releases_only_its_own_locks
    assert_prints "ok true\n", <<~'RUBY'
      locks.lock(key, lease: 200)
      Process.wait(fork { locks.lock("#{key}-own", lease: 200) })
      puts "#{outcome { locks.lock("#{key}-own", wait: 60) }} #{held?(key)}"
    RUBY
  end

  def test_forked_process_does_not_keep_the_locks_of_its_ended_parent
    run_program("locks.lock(key, lease: 200); fork { puts 'forked'; $stdin.gets }") do |io|
      io.gets
      assert_free
    end
  end

  private

  def count_in_file(environment)
    File.write(path = File.join(folder, "counter"), "0")
    program = <<~RUBY
      locks.lock(key, wait: 100, lease: 250)
      number = File.read(#{path.dump}).to_i
      File.open(#{path.dump}, "r+").tap { |file| $file = file }.write(number + 1)
      ObjectSpace.define_finalizer($last = [], proc { ObjectSpace.define_finalizer($slow = [], proc { sleep 0.02 }) })
    RUBY
    key # The threads share it.
    Array.new(4) { Thread.new { (PROGRAMS / 4).times { assert_prints "", program, environment: environment } } }
         .each(&:join)
    assert_equal PROGRAMS, File.read(path).to_i
  end
end

# frozen_string_literal: true

require_relative "rig"

# Ruby's own ways to end the job of `once`, with a server and with the stand-in.
module OnceSteps
  # A round that does not end during a test.
  ROUND = { round: 86_400, scheduled: Time.utc(2100, 1, 1, 12) }.freeze
  # The pause after a failure lasts 25 s, and a round that is not released outlasts any wait of a test.
  SLOW = { window: 250, **ROUND }.freeze

  def test_lazy_job_gives_the_round_back
    assert_raises(TypeError) { locks.once(key, window: 10, **ROUND) { [1].lazy.map(&:succ) } }
    assert(rival.once(key, **ROUND) { nil })
  end

  def test_exception_before_the_job_gives_the_round_back
    cancel = TracePoint.new(:call) { |point| raise Interrupt if point.method_id == :keep_round }
    assert_raises(Interrupt) { cancel.enable { locks.once(key, no_overlap: true, **ROUND) { flunk } } }
    assert(rival.once(key, no_overlap: true, **ROUND) { nil })
  end

  def test_timeout_releases_at_once
    assert_releases_at_once { time_out { sleep } }
  end

  def test_timeout_releases_although_the_clean_up_has_its_own_timeout_and_job
    assert_releases_at_once do
      time_out do
        sleep
      ensure
        assert_raises(Timeout::Error) { Timeout.timeout(0.01) { sleep } }
        locks.once("#{key}-clean-up", **ROUND) { break }
      end
    end
    refute(rival.once("#{key}-clean-up", **ROUND) { nil })
  end

  def test_killed_thread_releases_at_once
    assert_releases_at_once { thread_in_job { sleep }.kill.join }
  end

  def test_killed_fiber_releases_at_once
    skip "Fiber#kill needs Ruby 3.3" unless Fiber.method_defined?(:kill)
    assert_releases_at_once { Fiber.new { locks.once(key, **SLOW) { Fiber.yield } }.tap(&:resume).kill }
  end

  def test_signal_releases_at_once
    assert_releases_at_once do
      thread = thread_in_job { sleep }
      thread.raise(SignalException.new("TERM"))
      assert_raises(SignalException) { thread.join }
    end
  end

  def test_timeout_inside_the_job_is_an_error_and_a_kill_ends_the_pause
    assert_releases_at_once do
      thread = thread_in_job { Timeout.timeout(0.01) { sleep } }
      assert_raises(Ticketing::Timeout) { rival.lock(round_key, wait: 0.5) }
      thread.kill.join
    end
  end

  def test_close_ends_the_pause
    thread = thread_in_job { raise IOError }
    assert_nil thread.join(0.2)
    locks.close
    assert_raises(IOError) { thread.join(20) }
  end

  def test_exit_in_the_job_keeps_only_the_window
    assert_raises(SystemExit) { locks.once(key, **ROUND) { exit } }
    assert_operator left_of_round, :<, 251
  end

  def test_retry_after_a_caught_exit_is_not_skipped
    assert_raises(SystemExit) { locks.once(key, **ROUND) { exit } }
    assert_raises(Ticketing::Busy) { locks.once(key, window: 2, **ROUND) { flunk } }
  end

  def test_signal_during_the_release_of_the_name_does_not_undo_the_success
    cancel = TracePoint.new(:call) { |point| raise Interrupt if point.method_id == :end_block }
    assert_raises(Interrupt) { cancel.enable { locks.once(key, no_overlap: true, **ROUND) { nil } } }
    assert_operator left_of_round, :>, 250
  end

  def test_exception_after_the_job_leaves_the_mark_to_be_asked_for
    cancel = TracePoint.new(:call) { |point| raise Interrupt if point.method_id == :mark_round }
    assert_raises(Interrupt) { cancel.enable { locks.once(key, **ROUND) { nil } } }
    eventually { left_of_round > 250 }
  end

  def test_next_break_return_and_throw_are_successes
    locks.once("#{key}-next", **ROUND) { next }
    locks.once("#{key}-break", **ROUND) { break }
    -> { locks.once("#{key}-return", **ROUND) { return } }.call
    catch(:done) { locks.once("#{key}-throw", **ROUND) { throw :done } }
    %w[next break return throw].each { |way| refute(rival.once("#{key}-#{way}", **ROUND) { nil }, way) }
  end

  def test_break_after_a_rescued_timeout_is_a_success
    locks.once(key, **ROUND) do
      Timeout.timeout(0.01) { sleep }
    rescue Timeout::Error
      break
    end
    refute(rival.once(key, **ROUND) { nil })
  end

  def test_return_after_an_error_has_replaced_a_timeout_is_a_success
    locks.once(key, **ROUND) do
      Timeout.timeout(0.1) do
        sleep
      ensure
        raise IOError
      end
    rescue IOError
      nil
    end
    refute(rival.once(key, **ROUND) { nil })
  end

  def test_break_does_not_hide_a_lost_lead
    assert_raises(Ticketing::NotHeld) { locks.once(key, no_overlap: true, **ROUND) { break locks.close } }
  end

  private

  def round_key = "#{key}@2100-01-01T00:00:00Z"

  def left_of_round = assert_raises(Ticketing::Timeout) { rival.lock(round_key, wait: 0) }.left

  def assert_releases_at_once
    began = Ticketing.now
    yield
    assert_operator Ticketing.now - began, :<, 24, "the call has paused"
    assert(rival.once(key, **ROUND) { nil })
  end

  # Returns a thread when its job has begun.
  def thread_in_job
    begun = Queue.new
    thread = Thread.new do
      Thread.current.report_on_exception = false
      locks.once(key, no_overlap: true, **SLOW) do
        begun << true
        yield
      end
    end
    eventually { !begun.empty? }
    thread
  end

  # Lets a timeout strike inside the job, and not before it.
  def time_out(&work)
    job = proc { Thread.handle_interrupt(Object => :immediate, &work) }
    assert_raises(Timeout::Error) do
      Thread.handle_interrupt(Object => :never) do
        Timeout.timeout(0.05) { locks.once(key, **SLOW, &job) }
      end
    end
  end

  Case.with_server_and_stand_in(self)
end

# Jobs that the end of their program or of their task cuts off.
class OnceProgramTest < Case
  OPTIONS = "OPTIONS = { round: 60, window: 250, scheduled: Time.utc(2100) }.freeze"

  def test_exit_while_a_thread_or_a_fiber_is_in_its_job
    assert_prints "", <<~'RUBY', before: OPTIONS
      begun = Queue.new
      [false, true].each do |releases|
        options = { release_on_failure: releases, **OPTIONS }
        Thread.new { locks.once("#{key}-thread-#{releases}", **options) { sleep if begun << true } }
        begun.pop
        Fiber.new { locks.once("#{key}-fiber-#{releases}", **options) { Fiber.yield } }.resume
      end
    RUBY
    %w[thread fiber].each do |kind|
      assert_free round_key("#{key}-#{kind}-true")
      assert_left_to_lease "#{key}-#{kind}-false"
    end
  end

  def test_exit_without_handlers_leaves_the_round_to_its_lease
    assert_prints "", "locks.once(key, **OPTIONS) { exit!(0) }", before: OPTIONS
    assert_left_to_lease key
  end

  def test_pause_lets_other_tasks_run_and_a_stopped_task_releases_at_once
    skip "no gem async" if Gem.find_files("async.rb").empty?
    assert_prints "true\ntrue\n", <<~'RUBY', before: "require 'rubygems'; require 'async'; #{OPTIONS}"
      { "in-the-job" => proc { sleep 200 }, "in-the-pause" => proc { raise IOError } }.each do |place, work|
        began = Ticketing.now
        Async do |task|
          begun = []
          call = task.async { locks.once("#{key}-#{place}", **OPTIONS) { work.call if begun << true } }
          sleep 0.1 while begun.empty?
          call.stop
        end
        puts Ticketing.now - began < 24 && locks.once("#{key}-#{place}", **OPTIONS) { nil }
      end
    RUBY
  end

  private

  def round_key(name) = "#{name}@2100-01-01T00:00:00Z"

  def assert_left_to_lease(name)
    refusal = assert_raises(Ticketing::Timeout) { rival.lock(round_key(name), wait: 0.5) }
    assert_operator refusal.left, :<, 251
  end
end

# The arithmetic of rounds and the types of the arguments, which need no server.
class OnceRulesTest < Case
  VECTORS = vectors("client/testdata/once.json")
  Schedule = Ticketing.module_eval("Schedule", __FILE__, __LINE__)

  def in_memory? = true

  def test_keys
    VECTORS.fetch("keys").each do |row|
      scheduled = time_of(row["time_ms"]) if row["scheduled"]
      schedule = Schedule.new(row["name"], round: row["round_ms"] / 1000.0, window: nil, scheduled: scheduled)
      start = schedule.round_start(scheduled ? 0 : row["time_ms"])
      assert_equal [time_of(row["start_ms"]), row["key"]], [start, schedule.round_key(start)], row["why"]
    end
  end

  def test_mark_needs_no_thread_and_ends_in_time
    before = Thread.list
    assert(locks.once(key, round: 60, scheduled: Time.at(0)) { nil })
    (Thread.list - before).each { |thread| assert thread.join(PATIENCE) }
    refute(locks.once(key, round: 60, scheduled: Time.at(0)) { nil })
    (Thread.list - before).each { |thread| assert thread.join(PATIENCE) }
    mark = locks.instance_variable_get(:@transport).instance_variable_get(:@queues).values.flatten.first
    mark.due_at -= 360
    assert(locks.once(key, round: 60, scheduled: Time.at(0)) { nil })
  end

  def test_arguments
    assert_raises(ArgumentError) { locks.once(key, round: 60) }
    assert_raises(TypeError) { locks.once(key, round: 60, scheduled: "03:00") { nil } }
  end

  # These are 1.month, 3.months and 1.year of Rails.
  def test_average_months_are_refused
    [2_629_746, 7_889_238, 31_556_952].each do |round|
      assert_match(/months/, assert_raises(Ticketing::Invalid) { locks.once(key, round: round) { nil } }.message)
    end
  end

  private

  def time_of(millis) = Time.at(Rational(millis, 1000))
end

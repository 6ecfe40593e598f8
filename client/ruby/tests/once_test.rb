# frozen_string_literal: true

require_relative "rig"

# Lazy jobs and asynchronous exceptions in `once`, with a server and with the stand-in.
module OnceSteps
  # A round that does not end during a test.
  ROUND = { round: 86_400, scheduled: Time.utc(2100, 1, 1, 12) }.freeze

  def test_lazy_job_gives_the_round_back
    assert_raises(TypeError) { locks.once(key, **ROUND) { [1].lazy.map(&:succ) } }
    assert(rival.once(key, **ROUND) { nil })
  end

  def test_exception_before_the_job_gives_the_round_back
    cancel = TracePoint.new(:call) { |point| raise Interrupt if point.method_id == :keep_round }
    assert_raises(Interrupt) { cancel.enable { locks.once(key, no_overlap: true, **ROUND) { flunk } } }
    assert(rival.once(key, no_overlap: true, **ROUND) { nil })
  end

  def test_timeout_is_a_failure
    time_out { sleep }
    assert(rival.once(key, **ROUND) { nil })
  end

  def test_timeout_is_a_failure_although_the_clean_up_has_its_own
    time_out do
      sleep
    ensure
      assert_raises(Timeout::Error) { Timeout.timeout(0.01) { sleep } }
    end
    assert(rival.once(key, **ROUND) { nil })
  end

  def test_kill_is_a_failure
    Thread.new { locks.once(key, release_on_failure: true, **ROUND) { Thread.exit } }.join
    assert(rival.once(key, **ROUND) { nil })
  end

  def test_killed_job_is_marked
    Thread.new { locks.once(key, **ROUND) { Thread.exit } }.join
    assert_marked
  end

  def test_exit_in_the_job_keeps_only_the_window
    assert_raises(SystemExit) { locks.once(key, **ROUND) { exit } }
    refusal = assert_raises(Ticketing::Timeout) { rival.lock("#{key}@2100-01-01T00:00:00Z", wait: 0) }
    assert_operator refusal.left, :<, 251
  end

  def test_exception_after_the_job_leaves_the_mark_to_be_asked_for
    cancel = TracePoint.new(:call) { |point| raise Interrupt if point.method_id == :mark_round }
    assert_raises(Interrupt) { cancel.enable { locks.once(key, release_on_failure: true, **ROUND) { nil } } }
    assert_marked
  end

  def test_break_is_no_failure
    locks.once(key, release_on_failure: true, **ROUND) do
      Timeout.timeout(0.01) { sleep }
    rescue Timeout::Error
      break
    end
    refute(rival.once(key, **ROUND) { nil })
  end

  def test_break_does_not_hide_a_lost_lead
    assert_raises(Ticketing::NotHeld) { locks.once(key, no_overlap: true, **ROUND) { break locks.close } }
  end

  private

  def assert_marked
    eventually { assert_raises(Ticketing::Timeout) { rival.lock("#{key}@2100-01-01T00:00:00Z", wait: 0) }.left > 250 }
  end

  # Lets a timeout strike inside the job, and not before it.
  def time_out(&work)
    job = proc { Thread.handle_interrupt(Object => :immediate, &work) }
    assert_raises(Timeout::Error) do
      Thread.handle_interrupt(Object => :never) do
        Timeout.timeout(0.05) { locks.once(key, release_on_failure: true, **ROUND, &job) }
      end
    end
  end

  Case.with_server_and_stand_in(self)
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

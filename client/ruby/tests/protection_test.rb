# frozen_string_literal: true

require_relative "rig"

# A program is told when its work has no protection, with a server and with the stand-in.
module Protection
  def test_work_does_not_start_after_the_lock_has_ended
    pause = TracePoint.new(:return) do |point|
      lead = point.self
      next unless point.method_id == :send_request && lead.is_a?(Ticketing::Lead)

      lead.await
      sleep 0.01 until lead.left.zero?
    end
    [proc { flunk }, nil].each do |work|
      error = assert_raises(Ticketing::Unknown) { pause.enable { locks.lead(key, wait: 60, limit: 1, &work) } }
      assert_match(/too late/, error.message)
    end
    assert_free key, :lead
  end

  def test_every_callback_is_called
    calls = Queue.new
    lock = locks.lock(key, wait: 60)
    lock.on_end { sleep } # A callback that blocks holds up no other.
    2.times { |number| lock.on_end { calls << number } }
    locks.close
    eventually { calls.size == 2 }
    assert_equal [0, 1], [calls.pop, calls.pop].sort
  end

  def test_timeout_says_that_this_client_is_the_holder
    %i[lock lead].repeated_permutation(2) do |outer, inner|
      error = locks.send(outer, key, wait: 60) { assert_raises(Ticketing::Timeout) { locks.send(inner, key, wait: 0) } }
      assert_includes error.message, "this client holds the key itself, and locks are not reentrant"
    end
    return if in_memory?

    rival.lock(key, wait: 60) do
      error = locks.lead("#{key}-lead", wait: 60) { assert_raises(Ticketing::Timeout) { locks.lock(key, wait: 0) } }
      assert_includes error.message, "somebody else"
    end
  end

  def test_mask_of_the_caller_holds_during_the_wait
    holder = rival.lock(key, wait: 60)
    worked = false
    waiter = waiting_thread do
      Thread.handle_interrupt(Object => :never) { locks.lock(key, wait: 60) { worked = true } }
    end
    waiter.raise(KeyError)
    holder.release
    assert_raises(KeyError) { waiter.join }
    assert worked
  end

  def test_kill_is_not_replaced_by_the_loss_of_the_lock
    working = Queue.new
    worker = Thread.new { locks.lock(key, wait: 60) { sleep if working.close } }
    working.pop
    locks.close
    assert_nil worker.kill.value
  end

  Case.with_server_and_stand_in(self)
end

# Losses, and mistakes in the use of the client.
class LossesTest < Case
  def test_block_fails_if_the_thread_of_the_client_has_died
    %i[lock lead].each do |call|
      before = Thread.list
      error = assert_raises(Ticketing::NotHeld) do
        new_locks.send(call, key, wait: PATIENCE) { (Thread.list - before).each(&:kill).each(&:join) }
      end
      assert_includes error.message, "the client's thread has ended"
    end
  end

  def test_block_fails_in_an_exit_handler_that_has_rescued_an_error
    assert_prints "NotHeld\n", <<~RUBY
      at_exit do
        puts(outcome { locks.lock(key) { outcome { raise "its own" } && locks.close } })
      end
      exit
    RUBY
  end

  def test_early_loss_is_not_taken_for_the_limit
    memory = Ticketing::MemoryLocks.new
    error = assert_raises(Ticketing::NotHeld) { memory.lead(key, lease: 200, limit: 100) { memory.end_lease(key) } }
    refute_includes error.message, "limit"
  end

  def test_errors_can_be_raised_by_a_stub
    %i[Error Timeout Busy Misconfigured Unknown Invalid NotHeld Unconfirmed].each do |name|
      kind = Ticketing.const_get(name)
      assert_equal 0, assert_raises(kind) { raise kind }.left
    end
  end

  def test_empty_setting_that_hides_nothing_is_accepted
    new_locks(token: "", token_file: "", tls_ca: "", tls_client_cert: "", tls_client_key: "").lock(key) { nil }
  end

  def test_empty_keyword_does_not_hide_a_variable
    %i[token token_file tls_ca tls_client_cert tls_client_key].product(["", " \n", '""']) do |keyword, text|
      name = "TICKETING_#{keyword.upcase}"
      assert_match(/#{name}/, assert_raises(ArgumentError) { new_locks({ name => "set" }, keyword => text) }.message)
    end
    new_locks({ "TICKETING_TOKEN_FILE" => "set" }, token: "secret", token_file: "")
  end

  def test_empty_setting_does_not_turn_off_that_of_the_environment
    environment = { "TICKETING_TLS_CA" => "ca.crt", "TICKETING_TLS_INSECURE" => "yes" }
    assert_prints "ArgumentError ArgumentError ArgumentError ok ok", <<~RUBY, environment: environment
      refused = [{ tls_ca: "" }, { TICKETING_TLS_CA: "" }, { TICKETING_TLS_INSECURE: "" }]
      accepted = [{ TICKETING_TLS_CA: nil }, { TICKETING_TOKEN: "" }]
      print (refused + accepted).map { |settings| outcome { Ticketing::Locks.new(**settings) } }.join(" ")
    RUBY
  end

  def test_unfinished_task_of_async_is_reported
    skip "no gem async" if Gem.find_files("async.rb").empty?
    run_program(<<~RUBY, before: "require 'rubygems'; require 'async'") do |output|
      Async { |task| locks.lock(key) { task.async { sleep 60 } }.stop }
    RUBY
      assert_match(/unfinished Async::Task/, output.read)
    end
  end

  def test_array_with_an_unfinished_thread_is_reported
    assert_prints "ok", "print outcome { locks.lock(key) { [Thread.new { 1 }.join, BasicObject.new] } }"
    run_program("locks.lock(key) { [Thread.new { 1 }.join, Thread.new { sleep }] }") do |output|
      assert_match(/unfinished Thread/, output.read)
    end
  end

  def test_a_constant_named_async_does_no_harm
    assert_prints "ok\n", "puts outcome { locks.lock(key) { nil } }", before: "Async = true"
  end

  def test_there_are_no_namespaces
    %i[namespace prefix key_prefix].each do |name|
      assert_match(/no namespaces/, assert_raises(ArgumentError) { new_locks(name => "staging") }.message)
    end
    assert_match(/no namespaces/, assert_raises(ArgumentError) { locks.lock(key, namespace: "staging") }.message)
  end

  # The program itself may read such a variable, and put it before its keys.
  def test_variable_for_a_namespace_is_accepted
    client = new_locks({ "TICKETING_KEY_PREFIX" => "staging/" })
    assert_silent { client.lock(key) { nil } }
  end
end

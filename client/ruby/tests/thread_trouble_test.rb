# frozen_string_literal: true

require_relative "rig"

# A program in which a thread of the client dies, or cannot start.
class ThreadTroubleTest < Case
  # While $at_limit is set, only the thread $exempt can start others. A real limit would not apply to root.
  LIMIT = <<~RUBY
    Thread.singleton_class.prepend(Module.new do
      def new(...) = $at_limit && current != $exempt ? raise(ThreadError, "can't create Thread") : super
    end)
  RUBY

  def test_first_call_at_the_limit_is_busy
    assert_prints "Busy\nok\n", <<~RUBY, before: LIMIT
      $at_limit = true
      puts outcome { locks.lock(key) { nil } }
      $at_limit = false
      puts outcome { locks.lock(key) { nil } }
    RUBY
  end

  def test_on_end_waits_for_a_thread_and_other_leads_go_on
    lost = "ticketing: #{key}: the lead was lost before the release: it has reached its limit of 1 s\n"
    assert_prints "#{lost}ended\nok\n", <<~'RUBY', before: LIMIT
      ended = Queue.new
      other = locks.lead("#{key}-other")
      locks.lead(key, limit: 1).on_end { ended << "ended" }
      $at_limit = true
      locks.lock(key, wait: 60) { nil }
      $at_limit = false
      puts ended.pop
      puts outcome { other.release }
    RUBY
  end

  # A lookup in the thread that extends the leads would hold them up while a name server is silent.
  def test_lookup_without_a_thread_is_a_failed_dial
    assert_prints "true\nok\n", <<~'RUBY', before: LIMIT
      locks = Ticketing::Locks.new(addrs: ENV["TICKETING_ADDRS"].sub("127.0.0.1", "localhost"))
      $at_limit = true
      $exempt = Thread.main
      begin
        locks.lock(key, wait: 0) { nil }
      rescue Ticketing::Busy => e
        p e.message.include?("no thread can look up the name")
      end
      $at_limit = false
      puts outcome { locks.lock(key) { nil } }
    RUBY
  end

  def test_lookup_without_memory_is_a_failed_dial
    assert_prints "ok\n", <<~RUBY
      Thread.abort_on_exception = true
      failures = [NoMemoryError]
      Addrinfo.singleton_class.prepend(Module.new do
        define_method(:getaddrinfo) { |*words| failures.any? ? raise(failures.pop) : super(*words) }
      end)
      locks = Ticketing::Locks.new(addrs: ENV["TICKETING_ADDRS"].sub("127.0.0.1", "localhost"))
      puts outcome { locks.lock(key) { nil } }
    RUBY
  end

  def test_failure_of_the_background_thread_loses_the_leads_and_later_calls_work
    %w[NoMemoryError ArgumentError].each do |error|
      run_program(<<~RUBY) do |output|
        Thread.abort_on_exception = true
        leads = Array.new(2) { |number| locks.lead("\#{key}-#{error}-\#{number}") }
        failures = [#{error}]
        IO.singleton_class.prepend(Module.new do
          define_method(:select) { |*sets| failures.any? ? raise(failures.pop) : super(*sets) }
        end)
        sleep 0.01 while leads.any? { |lead| lead.left.positive? }
        seen = [outcome { leads.first.release }, outcome { locks.lock(key) { nil } }, outcome { locks.close }]
        puts seen.join(" ")
      RUBY
        lines = output.readlines
        assert_equal "Unconfirmed ok ok\n", lines.pop, lines.join
        assert_match(/\Aticketing: the client's thread has failed, .*#{error}/, lines.shift)
        assert_equal 2, lines.grep(/the lead was lost before the release/).size
      end
    end
  end
end

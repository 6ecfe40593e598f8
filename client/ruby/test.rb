# frozen_string_literal: true

# Run with: ruby -w -Ilib test.rb. The binary is played by client/testdata/pipe.

require "minitest/autorun"
require "ticketing_locks"
require "timeout"

class LocksTest < Minitest::Test
  FAKE = File.expand_path("../testdata/pipe", __dir__)

  def setup
    @locks = Ticketing::Locks.new("TICKETING_BINARY" => FAKE)
  end

  # Waits until the binary has read so many releases.
  def expect_releases(want)
    Timeout.timeout(10) { sleep 0.005 until @locks.lock("releases") { |lock| lock.token - 1 == want } }
  end

  def test_granted
    kept = nil
    result = @locks.lock("token-18446744073709551614", wait: 0.5, lease: 30) do |lock|
      kept = lock
      assert_equal 2**64 - 2, lock.token
      assert_includes 29.0..30.0, lock.left
      :result
    end
    assert_equal :result, result
    assert_equal 0, kept.left
    kept.release
    expect_releases 1
  end

  def test_refusals
    { "timeout" => [Ticketing::Timeout, 1.5], "busy" => [Ticketing::Busy, 0], "unknown" => [Ticketing::Unknown, 2.5],
      "invalid" => [Ticketing::Invalid, 0] }.each do |key, (type, left)|
      assert_equal left, assert_raises(type) { @locks.lock(key) }.left
    end
    assert_raises(Ticketing::Invalid) { @locks.lock("a\nrelease 1") }
    assert_raises(TypeError) { @locks.lock("token-1", wait: nil) }
  end

  def test_releases
    assert_raises(Ticketing::Unconfirmed) { @locks.lock("unconfirmed").release }
    @locks.lock("unconfirmed") { nil }
    assert_raises(Ticketing::NotHeld) { @locks.lock("not-held") { nil } }
    assert_raises(KeyError) { @locks.lock("not-held") { raise KeyError } } # the error of the work goes first
    @locks.lock("token-1") { break }
    expect_releases 5
  end

  def test_only_a_lead_waits_forever
    error = assert_raises(Ticketing::Invalid) { @locks.lock("token-1", wait: :forever) }
    assert_match(/at most 3600 seconds.*lead/, error.message)
  end

  def test_times_of_the_wrong_type
    %i[lock lead].product(%i[wait lease]) do |call, option|
      error = assert_raises(TypeError) { @locks.send(call, "token-1", option => :long) }
      assert_match(/\A#{option}: :long is no number of seconds/, error.message)
    end
  end

  def test_not_held_says_why
    assert_match(/released by force/, assert_raises(Ticketing::NotHeld) { @locks.lock("not-held") { nil } }.message)
    assert_match(/lead was lost/, assert_raises(Ticketing::NotHeld) { @locks.lead("not-held") { nil } }.message)
    late = @locks.lock("not-held", lease: 0) # The fake grants it.
    assert_match(/lease ended/, assert_raises(Ticketing::NotHeld) { late.release }.message)
  end

  def test_lease_ends
    ended = Queue.new
    lock = @locks.lock("ends")
    lock.on_end { ended << true }
    Timeout.timeout(10) { ended.pop }
    assert_equal 0, lock.left
    assert_raises(Ticketing::NotHeld) { lock.release }
  end

  # What is granted to a caller who has gone is given back.
  def test_interrupted
    { "waits" => 0, "late" => 1 }.each do |key, releases|
      assert_raises(Timeout::Error) { Timeout.timeout(0.1) { @locks.lock(key) } }
      expect_releases releases
    end
  end

  def test_child_dies
    ended = Queue.new
    held = @locks.lock("token-1")
    held.on_end { ended << true }
    assert_equal 30, assert_raises(Ticketing::Unknown) { @locks.lock("die", lease: 30) }.left
    Timeout.timeout(10) { ended.pop }
    assert_raises(Ticketing::Unconfirmed) { held.release }
    20.times do # by new children, also before anybody has noticed that one is dead
      kill @locks.lock("pid").token
      @locks.lock("token-2") { |lock| assert_equal 2, lock.token }
    end
    assert_raises(Ticketing::NotHeld) do # The work goes on for longer than the lease.
      @locks.lock("pid", lease: 0.01) do |lock|
        kill lock.token
        sleep 0.01
      end
    end
  end

  # Returns when the process is dead.
  def kill(pid)
    Process.kill(:KILL, pid)
    sleep 0.001 until File.read("/proc/#{pid}/stat").include?(") Z")
  rescue SystemCallError # It was reaped already.
    nil
  end

  def test_no_child
    %w[/nowhere/ticketing /].each do |binary|
      error = assert_raises(Ticketing::Busy) { Ticketing::Locks.new(TICKETING_BINARY: binary).lock("k") }
      assert_match(/install ticketing/, error.message)
    end
    %w[mute stranger].each do |fake|
      error = assert_raises(Ticketing::Busy) { faked(fake).lock("k") }
      assert_match(/did not start/, error.message)
    end
  end

  def test_threads
    [100, 200].map do |from|
      Thread.new { (from...from + 50).each { |i| @locks.lock("pair-#{i}") { |lock| assert_equal i, lock.token } } }
    end.each(&:join)
  end

  # A lock that is held does not keep the program running.
  def test_program_ends
    program = 'require "ticketing_locks"; puts Ticketing::Locks.new.lock("token-1").key'
    output = IO.popen({ "TICKETING_BINARY" => FAKE }, [Gem.ruby, "-I#{__dir__}/lib", "-e", program])
    Timeout.timeout(10) { assert_equal "token-1\n", output.read }
    output.close
  end

  # A forked process has a child of its own, and does not release what its parent holds.
  def test_fork
    @locks.lock("token-1") do |held|
      reader, writer = IO.pipe
      pid = fork do
        assert_raises(Ticketing::Unconfirmed) { held.release }
        writer.puts(@locks.lock("releases", &:token))
        writer.close
      ensure
        exit!
      end
      Process.wait(pid)
      writer.close
      assert_equal "1\n", reader.gets
      expect_releases 0
    end
    expect_releases 1
  end

  # The locks of a killed program end with it, though a process that it forked lives on.
  def test_fork_outlives_parent
    ["fork { $stdin.read }", "Process.fork or ($stdin.read; exit!)", "spawn('cat')"].each do |start|
      run_program("puts locks.lock('pid').token; #{start}; Process.kill(:KILL, $$)") do |output|
        pid = output.gets.to_i
        sleep 0.01 while running?(pid)
      end
    end
  end

  def test_daemon_keeps_its_locks
    run_program("lock = locks.lock('token-1'); Process.daemon(true, true); lock.release; puts :released") do |output|
      assert_equal "released\n", output.gets
    end
  end

  # Yields the output of a program, whose input stays open until the block ends.
  def run_program(text)
    program = "$stdout.sync = true; locks = Ticketing::Locks.new; #{text}"
    command = [Gem.ruby, "-I#{__dir__}/lib", "-rticketing_locks", "-e", program]
    IO.popen({ "TICKETING_BINARY" => FAKE }, command, "r+") { |output| Timeout.timeout(30) { yield output } }
  end

  def running?(pid)
    !File.read("/proc/#{pid}/stat").include?(") Z")
  rescue SystemCallError
    false
  end

  def test_keys_are_not_changed
    [Object.new, nil, 1.5, [1], { id: 1 }, String].each { |key| assert_raises(TypeError) { @locks.lock(key) } }
    ["token-1\r", "token-1".encode("UTF-16LE")].each { |key| assert_raises(Ticketing::Invalid) { @locks.lock(key) } }
    assert_equal "token-1", @locks.lock(:"token-1", &:key)
  end

  def test_wrong_words
    { addrs: "ADDRS", "ADDRS" => "ADDRS", "hosts" => "ADDRS", "TICKETING_ADDR" => "ADDRS", password: "TOKEN",
      "ticketing_token" => "TOKEN", "tlsCa" => "TLS_CA", "adress" => "ADDRS" }.each do |wrong, right|
      error = assert_raises(ArgumentError) { Ticketing::Locks.new(wrong => "secret") }
      assert_match(/TICKETING_#{right}\b/, error.message)
      refute_match(/secret/, error.message)
    end
    Ticketing::Locks.new(ENV.to_h.merge("PATH" => "/bin", "https_proxy" => "", "TICKETING_TOKEN_FILE" => "f"))
    assert_match(/ttl.*lease:/, assert_raises(ArgumentError) { @locks.lock("token-1", ttl: 200) }.message)
  end

  def test_misconfigured
    assert_raises(Ticketing::Misconfigured) { @locks.lock("refused") }
    assert_raises(Ticketing::Misconfigured) { Ticketing::Locks.new(TICKETING_BINARY: "/nowhere").lock("k") }
    %w[mute stranger stubborn].each do |fake|
      Timeout.timeout(30) { assert_raises(Ticketing::Misconfigured) { faked(fake).lock("k") } }
    end
    assert_instance_of Ticketing::Busy, assert_raises(Ticketing::Busy) { @locks.lock("busy") }
    assert_instance_of Ticketing::Busy, assert_raises(Ticketing::Busy) { faked("killed").lock("k") }
  end

  def test_default_leases_may_be_shortened
    assert_equal "acquire 10.0 +60", assert_raises(Ticketing::Invalid) { @locks.lock("echo") }.message
    assert_equal "lead 10.0 +30", assert_raises(Ticketing::Invalid) { @locks.lead("echo") }.message
  end

  def test_lead
    { 5 => "5.0", :forever => "forever", Float::INFINITY => "forever" }.each do |wait, sent|
      error = assert_raises(Ticketing::Invalid) { @locks.lead("echo", wait: wait, lease: 15) }
      assert_equal "lead #{sent} 15.0", error.message
    end
    assert_raises(Timeout::Error) { Timeout.timeout(0.1) { @locks.lead("waits", wait: :forever) } }
    @locks.lead("extended") { |lead| Timeout.timeout(10) { sleep 0.005 until lead.left > 30 } }
    assert_match(/too old/, assert_raises(Ticketing::Misconfigured) { faked("old").lead("token-1") }.message)
  end

  # A lead ends at its deadline though the binary says nothing, stays lost, and is given back.
  def test_lead_is_lost
    %w[silent overdue ends].each { |name| expect_loss @locks.lead(name) }
    expect_releases 2
  end

  def expect_loss(lock)
    ended = Queue.new
    lock.on_end { ended << true }
    Timeout.timeout(30) { ended.pop }
    assert_equal 0, lock.left
    assert_raises(Ticketing::NotHeld) { lock.release }
  end

  def real(settings = {})
    skip "no server: run client/test ruby" unless ENV["TICKETING_ADDRS"]
    Ticketing::Locks.new(settings)
  end

  def test_real_server
    real.lock("ruby-#{$$}", wait: 0.001) { nil }
    expect_loss real.lock("ruby-#{$$}", lease: 1)
    assert_raises(Ticketing::Misconfigured) { real(TICKETING_TOKEN: "wrong").lock("k") }
    assert_raises(Ticketing::Misconfigured) { real(TICKETING_TLS_INSECURE: "perhaps").lock("k") }
  end

  def test_real_lead
    first = real.lead("ruby-#{$$}", lease: 3)
    second = Thread.new { real.lead("ruby-#{$$}", wait: :forever, &:token) }
    assert_raises(Ticketing::Timeout) { real.lead("ruby-#{$$}", wait: 4) }
    assert second.alive? && first.left.positive?
    first.release
    assert_operator second.value, :>, first.token
  end

  # Fibers of one thread take turns, and one that is stopped leaves its queue.
  def test_real_fibers
    locks = real
    begin
      require "async"
    rescue LoadError
      skip "no gem async"
    end
    tokens = []
    Async do |task|
      turns = Array.new(10) do
        task.async { locks.lock("fibers-#{$$}") { |lock| tokens << lock.token if sleep 0.005 } }
      end
      turns.pop.stop
      turns.each(&:wait)
    end.wait
    assert_equal [9, tokens.sort], [tokens.size, tokens]
    locks.lock("fibers-#{$$}") { nil }
  end

  def faked(fake)
    Ticketing::Locks.new("TICKETING_BINARY" => FAKE, "FAKE" => fake)
  end

  # Who makes a Locks for each request keeps no processes.
  def test_dropped
    pids = Array.new(20) { Ticketing::Locks.new("TICKETING_BINARY" => FAKE).lock(:pid, &:token) }
    Timeout.timeout(10) do
      until pids.count { |pid| File.exist?("/proc/#{pid}") } < 5 # The collector may overlook some.
        GC.start
        sleep 0.01
      end
    end
  end
end

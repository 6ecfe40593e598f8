# frozen_string_literal: true

# Run with: ruby -w -Ilib test.rb. The binary is played by client/testdata/pipe.

require "etc"
require "json"
require_relative "test_helper"

class LocksTest < Minitest::Test
  include TestHelper

  VECTORS = JSON.parse(File.read(File.expand_path("../../auth/testdata/settings.json", __dir__), encoding: "UTF-8"))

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
    assert_match(/at most 3600 seconds.*lead.*do not exclude each other/, error.message)
  end

  def test_times_of_the_wrong_type
    %i[lock lead].product(%i[wait lease]) do |call, option|
      error = assert_raises(TypeError) { @locks.send(call, "token-1", option => :long) }
      assert_match(/\A#{option}: :long is no number of seconds/, error.message)
    end
    assert_raises(TypeError) { @locks.lock("token-1", wait: nil) }
  end

  def test_not_held_says_why
    assert_match(/released by force/, assert_raises(Ticketing::NotHeld) { @locks.lock("not-held") { nil } }.message)
    assert_match(/lead was lost/, assert_raises(Ticketing::NotHeld) { @locks.lead("not-held") { nil } }.message)
    late = @locks.lock("not-held", lease: 3)
    eventually { late.left.zero? }
    assert_match(/lease ended/, assert_raises(Ticketing::NotHeld) { late.release }.message)
  end

  def test_child_dies
    20.times do # by new children, also before anybody has noticed that one is dead
      kill @locks.lock("pid").token
      @locks.lock("token-2") { |lock| assert_equal 2, lock.token }
    end
  end

  # Returns when the process is dead.
  def kill(pid)
    Process.kill(:KILL, pid)
    sleep 0.001 until File.read("/proc/#{pid}/stat").include?(") Z")
  rescue SystemCallError # It was reaped already.
    nil
  end

  def test_lazy_work_is_refused
    rows = [1, 2, 3]
    %i[lock lead].each do |call|
      assert_match(/to_a/, assert_raises(TypeError) { @locks.send(call, "token-1") { rows.lazy.map(&:succ) } }.message)
    end
    expect_releases 2
    assert_silent { assert_equal [[1, 2], [3]], @locks.lock("token-1") { rows.each_slice(2) }.to_a }
    @locks.lock("token-1") { BasicObject.new }
  end

  def test_unfinished_work_is_reported
    go_on = Queue.new
    assert_output("", /unfinished Thread/) { @locks.lock("token-1") { Thread.new { go_on.pop } } }
    assert_output("", /unfinished Fiber/) { @locks.lock("token-1") { Fiber.new { nil } } }
    assert_silent { @locks.lock("token-1") { Thread.new { nil }.join } }
    [Enumerator.new { |yielder| yielder << 1 }, File.foreach(__FILE__), "a\nb".each_line].each do |enumerator|
      assert_output("", /to_a/) { assert_same enumerator, @locks.lock("token-1") { enumerator } }
    end
  ensure
    go_on.close
  end

  def test_keys_in_errors_are_escaped
    locks = faked("mute")
    VECTORS.fetch("quoted_keys").each do |row|
      message = assert_raises(Ticketing::Misconfigured) { locks.lock(row["key"]) }.message
      assert message.start_with?("#{row["shown"]}: "), "#{row["name"]}: #{message.dump}"
    end
    VECTORS.fetch("quoted_texts").each { |row| assert_equal row["quoted"], %("#{Ticketing.escape(row["text"])}") }
    assert_includes assert_raises(Ticketing::Invalid) { locks.lock("\u202e\xff\n") }.message, '\u202e\xff\n'
  end

  # The only way to give addresses is the variable, so there is no address argument that could be empty.
  def test_empty_addresses
    [nil, "", "10.0.0.1"].each do |text|
      assert_match(/TICKETING_ADDRS/, assert_raises(TypeError) { Ticketing::Locks.new(text) }.message)
    end
    VECTORS.fetch("empty_addresses").reject { |row| row["unset_as_variable"] }.each do |row|
      locks = real(TICKETING_ADDRS: row["text"])
      capture_subprocess_io { assert_raises(Ticketing::Misconfigured) { locks.lock("k", wait: 0) } }
    end
  end

  # `ticketing pipe` is no child of this program, but operators must still see who holds a lock.
  def test_name
    skip "only Linux tells the name" unless File.exist?("/proc/self/comm")
    { nil => "ruby@#{Etc.uname[:nodename]}[#{$$}]", "billing" => "billing" }.each do |setting, name|
      locks = Ticketing::Locks.new(TICKETING_BINARY: FAKE, TICKETING_NAME: setting)
      assert_equal name, assert_raises(Ticketing::Invalid) { locks.lock("name") }.message
    end
  end

  def test_keys_are_not_changed
    [Object.new, nil, 1.5, [1], { id: 1 }, String].each { |key| assert_raises(TypeError) { @locks.lock(key) } }
    ["token-1\r", "token-1".encode("UTF-16LE")].each { |key| assert_raises(Ticketing::Invalid) { @locks.lock(key) } }
    assert_equal "token-1", @locks.lock(:"token-1", &:key)
  end

  def test_wrong_words
    { addr: "ADDRS", "ADDRS" => "ADDRS", "hosts" => "ADDRS", "TICKETING_ADDR" => "ADDRS", password: "TOKEN",
      "ticketing_token" => "TOKEN", "tlsCa" => "TLS_CA", "adress" => "ADDRS" }.each do |wrong, right|
      error = assert_raises(ArgumentError) { Ticketing::Locks.new(wrong => "secret") }
      assert_match(/TICKETING_#{right}\b/, error.message)
      refute_match(/secret/, error.message)
    end
    Ticketing::Locks.new(ENV.to_h.merge("PATH" => "/bin", "https_proxy" => "", "TICKETING_TOKEN_FILE" => "f"))
    assert_match(/ttl.*lease:/, assert_raises(ArgumentError) { @locks.lock("token-1", ttl: 200) }.message)
  end

  def test_killed_child_is_no_mistake_in_the_settings
    assert_instance_of Ticketing::Busy, assert_raises(Ticketing::Busy) { faked("killed").lock("k") }
  end

  def test_infinity_is_forever
    error = assert_raises(Ticketing::Invalid) { @locks.lead("echo", wait: Float::INFINITY, lease: 15) }
    assert_equal "lead forever 15.0", error.message
  end
end

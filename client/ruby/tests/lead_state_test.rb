# frozen_string_literal: true

require_relative "rig"

# A lead, with scripted nodes and time. Nothing in here has a socket.
class LeadStateTest < Case
  ADDRESSES = ["10.0.0.1:1", "10.0.0.2:1"].freeze

  # Records what the lead tells.
  class Observer
    attr_reader :has_ended, :failure, :deadline
    attr_writer :has_seen_end

    def initialize = @has_seen_end = false

    def granted(_hold, _token, deadline) = @deadline = deadline

    def extended(_hold, deadline) = (@deadline = deadline unless @has_seen_end)

    def finished(_hold, failure)
      @has_ended = true
      @failure = failure
    end
  end

  # Returns a standby with a lease of 9 s at a connected node. The time is 0.
  def stand_by
    owners = 0
    @broker = Native::Broker.new(ADDRESSES.take(1), Random.new(1)) { owners += 1 }
    @broker.advance(0.0)
    @node = @broker.router.commands.shift.last
    @broker.router.welcomed(@node, Native::Welcome.new(true, 100, "d", ""))
    sent_at(0.0)
    @owner = Native::Wire::FEATURES_OWNER
    reply("P", 0.0, token: 0)
    request = Ticketing.const_get(:Request).new("k", Float::INFINITY, 9, false, true)
    Native::LeadState.new(@broker, request, @observer = Observer.new).tap { |lead| lead.start(0.0) }
  end

  # Returns the operations that have been sent until this time, without the pings.
  def sent_at(now)
    @broker.wake_by(now)
    @broker.advance(now)
    operations = +""
    until @node.output.empty?
      operation, length, owner = @node.output.unpack("aCx6Q>")
      @node.output.slice!(0, 24 + length)
      next if "PL".include?(operation)

      operations << operation
      @owner = owner
    end
    operations
  end

  # Answers the last request.
  def reply(operation, now, millis: 0, token: 7)
    @broker.received(@node, [operation, millis, @owner, token].pack("ax3NQ>Q>"), now)
    @broker.advance(now)
  end

  def test_standby_extends_a_short_lease_before_it_leads
    stand_by
    assert_equal "D", sent_at(0.0)
    reply("A", 1.0, millis: 1000)
    assert_equal ["X", nil], [sent_at(1.0), @observer.deadline]
    reply("A", 1.5)
    assert_in_delta 9.86, @observer.deadline
  end

  def test_lead_whose_work_has_seen_its_end_is_extended_no_more_and_keeps_its_key
    lead = stand_by
    sent_at(0.0)
    reply("A", 0.0)
    assert_equal "X", sent_at(3.0)
    @observer.has_seen_end = true
    reply("A", 3.0)
    assert_equal ["", "", "ended"], [sent_at(7.0), sent_at(9.0), @observer.failure.outcome]
    lead.release(9.0)
    assert_equal "R", sent_at(9.0)
  end

  def test_mark_without_an_answer_fails_after_five_seconds_and_leaves_nothing_behind
    lead = stand_by
    sent_at(0.0)
    reply("A", 0.0)
    lead.mark(360, 1.0)
    assert_equal ["X", "", nil], [sent_at(1.0), sent_at(5.9), @observer.failure]
    assert_equal ["", "the server did not answer"], [sent_at(6.0), @observer.failure.detail]
    assert_empty @broker.send(:listeners)
  end

  def test_obstacle_is_known_before_the_deadline
    lead = stand_by
    sent_at(0.0)
    reply("A", 0.0)
    @broker.router.failed(@node, Native::Refused.new("the secret was revoked"), 1.0)
    sent_at(3.0)
    lock = Ticketing::Lead.new(nil, Ticketing.const_get(:Request).new("k"), Monitor.new)
    transport = Struct.new(:close_if_forked, :log) { def overdue(hold) = hold.overdue }
    lock.asked(transport.new(nil, Case::Lines.new), lead)
    lock.granted(7, Ticketing.now)
    assert_equal 0, lock.left
    assert_match(/before it was extended: .*authentication failed/, lock.send(:loss).message)
  end

  def test_exit_keeps_a_grant_that_only_a_borrower_knows
    lead = stand_by
    sent_at(0.0)
    @broker.received(@node, ["A", @owner, 7].pack("ax7Q>Q>"), 0.0)
    assert_equal [7, ""], [lead.stop_at_exit(0.0).token, sent_at(4.0)]
  end

  def test_outage_is_logged_once_if_a_call_waits_through_15_seconds_of_it
    lead = stand_by
    sent_at(0.0)
    @broker.router.failed(@node, Native::ConnectError.new("reset"), 0.0)
    11.times { |now| sent_at(now) }
    lead.cancel(10.0)
    (10..30).each { |now| sent_at(now) }
    assert_empty @broker.router.warnings, "the recall of a call that has given up is no waiting call"

    request = Ticketing.const_get(:Request).new("k", Float::INFINITY, 9, false, true)
    Native::LeadState.new(@broker, request, Observer.new).start(30.0)
    (30..44).each { |now| sent_at(now) }
    assert_empty @broker.router.warnings
    sent_at(45)
    assert_match(/\Astill waiting, but no server .* is reachable: 10\.0\.0\.1:1: ./, @broker.router.warnings.shift)
    (45..700).each { |now| sent_at(now) }
    assert_empty @broker.router.warnings
  end

  # Returns whether a standby gives up within five minutes, while the two nodes answer its dials with these errors.
  def gives_up?(*errors)
    broker = Native::Broker.new(ADDRESSES, Random.new(1)) { 1 }
    observer = Observer.new
    request = Ticketing.const_get(:Request).new("standby", Float::INFINITY, 30, false, true)
    Native::LeadState.new(broker, request, observer).start(0.0)
    300.times do |now|
      broker.wake_by(now)
      broker.advance(now)
      broker.router.commands.shift(100).each do |kind, connection|
        broker.router.failed(connection, errors[ADDRESSES.index(connection.peer.address)], now) if kind == :connect
      end
    end
    observer.has_ended == true
  end

  def test_standby_gives_up_only_if_every_node_refuses_it
    refusal = Native::Refused.new("the certificate has expired")

    assert gives_up?(refusal, refusal)
    refute gives_up?(refusal, Native::ConnectError.new("it is down"))
  end
end

# frozen_string_literal: true

require_relative "rig"

# A client that reaches only a load balancer, with scripted nodes and time. Nothing in here has a socket.
class RouterTest < Case
  BALANCER = "10.0.0.1:1"
  LEADER = "10.0.0.2:1"
  Welcome = Struct.new(:domain, :serves, :leader)

  # Lets these seconds pass, while the balancer answers with the welcome. Returns the dialled peers by their address.
  def play(router, seconds, welcome)
    dialled = []
    seconds.step(0.125) do |now|
      router.advance(now)
      router.commands.shift(100).each do |kind, connection|
        next unless kind == :connect

        dialled << connection.peer
        next router.welcomed(connection, welcome) if connection.target == BALANCER

        router.failed(connection, Native::ConnectError.new("no answer"), now)
      end
    end
    dialled.group_by(&:address)
  end

  def test_search_is_logged_once_and_needs_the_address_of_the_leader_only_until_a_node_serves
    router = Native::Router.new([BALANCER], Random.new(1)) { false }
    dialled = play(router, 0.0..20.0, Welcome.new("d", false, LEADER))

    assert_operator dialled[BALANCER].size, :>=, 10
    assert_equal ["connected to #{BALANCER}", "cannot connect to #{LEADER}: no answer",
                  "the connection to #{BALANCER} ended: #{LEADER} is said to lead, and no node serves"], router.events
    refute dialled[LEADER].last.optional
    assert play(router, 20.0..30.0, Welcome.new("d", true, ""))[LEADER].last.optional
  end

  def test_default_address_that_cannot_be_reached_is_named_as_the_default
    { "" => "; that is the default, because TICKETING_ADDRS is not set", "127.0.0.1" => "" }.each do |text, ending|
      config = Native::Config.new({ "TICKETING_ADDRS" => text })
      router = Native::Broker.new(config.addresses, Random.new(1), default: config.default_address?) { 1 }.router
      play(router, 0.0..1.0, nil)
      assert_equal "127.0.0.1:5225: no answer#{ending}", router.obstacles
    end
  end

  def test_recovering_says_how_long_is_left
    reply = Native::Wire::Reply.new(Native::Wire::BUSY, 7, 243_000)
    assert_match(/\Arecovering: .*says why \(retry after 243 s\)\z/, Native::Wire.busy_reason(reply))
  end
end

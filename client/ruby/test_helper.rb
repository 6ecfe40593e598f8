# frozen_string_literal: true

require "minitest/autorun"
require "ticketing_locks"
require "timeout"

# What the test files share. In @locks, the binary is played by client/testdata/pipe.
module TestHelper
  FAKE = File.expand_path("../testdata/pipe", __dir__)

  def setup
    @locks = faked("")
  end

  def faked(fake)
    Ticketing::Locks.new("TICKETING_BINARY" => FAKE, "FAKE" => fake)
  end

  def real(settings = {})
    skip "no server: run client/test ruby" unless ENV["TICKETING_ADDRS"]
    Ticketing::Locks.new(settings)
  end

  def eventually
    Timeout.timeout(30) { sleep 0.005 until yield }
  end

  # Waits until the binary has read so many releases.
  def expect_releases(want)
    eventually { @locks.lock("releases") { |lock| lock.token - 1 == want } }
  end
end

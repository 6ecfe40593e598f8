# frozen_string_literal: true

module Ticketing
  # The lock was not taken, or it was not held until its release.
  class Error < StandardError
    # For so many seconds the key may still be held by somebody; 0: unknown.
    attr_reader :left

    def initialize(message = nil, left = 0.0)
      super(message)
      @left = left.to_f
    end
  end

  # The key was held for all of the wait.
  class Timeout < Error; end

  # Not granted: no server, no leader, or a limit. The message says why.
  class Busy < Error; end

  # Not granted, and trying again will not help: a setting, secret or certificate is wrong.
  class Misconfigured < Busy; end

  # Perhaps granted, but the answer was lost or came too late. Stay out, and ask again after +left+ seconds.
  class Unknown < Error; end

  # The key, the wait or the lease is not allowed.
  class Invalid < Error; end

  # The lease ended before the release, or the lock was released by force.
  # Somebody else may have been at work at the same time.
  class NotHeld < Error; end

  # No server has confirmed the release. The lock ends with its lease at the latest.
  class Unconfirmed < Error; end
end

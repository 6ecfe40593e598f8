# frozen_string_literal: true

require_relative "rig"

# Owners at a scripted time. Nothing in here has a socket.
class OwnersTest < Case
  def test_clones_of_one_snapshot_have_their_own_owners
    original = Native::Owners.new
    original.draw(999.0)
    clone = Marshal.load(Marshal.dump(original))

    refute_equal original.draw(1000.0), clone.draw(1000.00000001)
  end
end

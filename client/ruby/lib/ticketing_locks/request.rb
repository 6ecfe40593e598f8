# frozen_string_literal: true

module Ticketing
  # What a program asks for. Times are seconds. A +default_lease+ may be cut to the longest lease of the cluster.
  # +of_round+ marks the lock and the lead with which +once+ keeps a round. That lead is meant to reach its +limit+.
  Request = Struct.new(:key, :wait, :lease, :default_lease, :leads, :limit, :of_round)
  private_constant :Request
end

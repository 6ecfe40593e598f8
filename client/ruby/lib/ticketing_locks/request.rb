# frozen_string_literal: true

module Ticketing
  # What a program asks for. Times are seconds. A +default_lease+ may be cut to the longest lease of the cluster.
  Request = Struct.new(:key, :wait, :lease, :default_lease, :leads, :limit)
  private_constant :Request
end

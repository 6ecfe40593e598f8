# frozen_string_literal: true

# Three seats, five buyers. The lock makes them take turns. The fencing token protects the stock from a buyer that
# was paused past the end of its lease.
require "ticketing_locks"

# Stands for a row in your database. client/fence/README.md has the SQL for each step.
class Stock
  # A later holder of the lock has used the stock already.
  class Stale < StandardError; end

  attr_accessor :free

  def initialize(free)
    @free = free
    @fence = 0
    @row_lock = Mutex.new
  end

  # Runs the block in one transaction, whose first step checks the fencing token. Do all reads and writes inside
  # it: what was read before the check may be older than the work of a later holder.
  def transaction(token)
    @row_lock.synchronize do
      raise Stale if token < @fence

      @fence = token
      yield
    end
  end
end

# Returns whether the buyer has bought a seat.
#
# The two lines printed under the lock only show the order of events. Leave them out of a real program,
# where a write that blocks would delay the commit and the release.
def buy(locks, stock, buyer, lease: 30)
  bought = false
  locks.lock("seats", wait: 10, lease: lease) do |lock|
    puts "buyer #{buyer}: holds the lock with token #{lock.token}"
    stock.transaction(lock.token) do
      free = stock.free
      puts "buyer #{buyer}: sees #{free} free"
      bought = free.positive?
      stock.free = free - 1 if bought
    end
  end
  bought
rescue Stock::Stale
  puts "buyer #{buyer}: refused, because a later holder has used the stock"
  false
rescue Ticketing::NotHeld
  puts "buyer #{buyer}: the lease ended early, but the transaction was fenced and counts"
  bought
end

if $PROGRAM_NAME == __FILE__
  locks = Ticketing::Locks.new
  stock = Stock.new(3)
  buyers = (1..5).map { |buyer| Thread.new { buy(locks, stock, buyer) } }
  puts "#{buyers.count(&:value)} seats sold"
end

# frozen_string_literal: true

# Takes locks until its input ends, and answers each line with the locks and the seconds so far. Each caller is a thread
# with a key of its own, and checks every reply. With BENCH_LEAD=1, Ticketing takes leads in place of locks.
require "ticketing_locks"

# Runs the callers, and counts their locks.
class Bench
  LEASE = 30

  def initialize(system, callers)
    keys = Array.new(callers) { |index| "bench-ruby-#{Process.pid}-#{index}" }
    @calls = keys.map { |key| system == "redis-rb" ? redis_call(key) : ticketing_call(key) }
    @counts = Array.new(callers, 0)
    @running = true
  end

  def run
    threads = @calls.each_with_index.map { |call, index| Thread.new { repeat(call, index) } }
    began = now
    $stdin.each_line { puts "#{@counts.sum} #{now - began}" }
    @running = false
    threads.each(&:join)
  end

  private

  def repeat(call, index)
    while @running
      call.call
      @counts[index] += 1
    end
  end

  def now
    Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end

  def ticketing_call(key)
    locks = @locks ||= Ticketing::Locks.new
    return -> { locks.lead(key, lease: LEASE).release } if ENV["BENCH_LEAD"] == "1"

    -> { locks.lock(key, lease: LEASE).release }
  end

  # redis-rb gets its driver in C, and a connection for each caller without a pool between. It does not pipeline the
  # commands of several threads.
  def redis_call(key)
    require "redis"
    host, _, port = ENV.fetch("REDIS_ADDR").rpartition(":")
    redis = Redis.new(host: host, port: Integer(port), driver: :hiredis)
    lambda do
      owner = Random.urandom(16)
      raise "Valkey has refused the lock" unless redis.set(key, owner, nx: true, px: LEASE * 1000)
      raise "Valkey has refused the release" unless redis.call("DELIFEQ", key, owner) == 1
    end
  end
end

abort "usage: bench ticketing|redis-rb CALLERS" unless ARGV.size == 2 && %w[ticketing redis-rb].include?(ARGV[0])
$stdout.sync = true
Thread.abort_on_exception = true
Bench.new(ARGV[0], Integer(ARGV[1])).run

# frozen_string_literal: true

# The driver of the Ruby client. docs/internals/client-suite.md describes its lines.
require "ticketing_locks"
require "ticketing_locks/testing"

Cancelled = Class.new(StandardError)
JobError = Class.new(StandardError)
JobBug = Class.new(ScriptError)

# Writes the answers.
module Answers
  def self.say(*words)
    $stdout.write("#{words.join(' ').b.tr("\n", ';')}\n")
  rescue Errno::EPIPE
    nil # The end of the input follows.
  end

  def self.describe(error)
    case error
    when Ticketing::Timeout then "timeout #{format('%.3f', error.left)} #{error.message}"
    when Ticketing::Unknown then format("unknown %.3f", error.left)
    when Ticketing::NotHeld then "not-held #{error.message}"
    when Ticketing::Unconfirmed then "unconfirmed"
    when Ticketing::Invalid then "invalid #{error.message}"
    when Ticketing::Misconfigured then "busy misconfigured #{error.message}"
    when Ticketing::Busy then "busy temporary #{error.message}"
    when Cancelled, Interrupt then "cancelled"
    when JobError, JobBug then "failed"
    else "crashed #{error.inspect}"
    end
  end
end

# One acquire, lead or once. Each public method performs the line of its name, and returns the answer if there is one.
class Request
  CLOCK = Process.const_defined?(:CLOCK_BOOTTIME) ? Process::CLOCK_BOOTTIME : Process::CLOCK_MONOTONIC
  LOOK_AT_LEAD_EVERY = 0.05

  def initialize(id, client)
    @id = id
    @client = client
    @began = Process.clock_gettime(CLOCK)
    @thread = Thread.current
    @verdicts = Queue.new
  end

  def acquire(wait, lease, key)
    hold(cancellable { @client.lock(decode(key), **times(wait, lease)) })
  end

  def lead(wait, lease, name, limit = nil)
    hold(cancellable { @client.lead(decode(name), **times(wait, lease), limit: limit && Float(limit)) })
    while @held&.left&.positive?
      tell_deadline
      sleep LOOK_AT_LEAD_EVERY
    end
  end

  def once(round, window, scheduled, flags, name)
    options = { round: Float(round), window: (Float(window) unless window == "-"),
                scheduled: (Time.at(Integer(scheduled)) unless scheduled == "-"),
                no_overlap: flags.include?("no-overlap"), release_on_failure: flags.include?("release-on-failure") }
    job = proc { |run| Thread.handle_interrupt(Cancelled => :never) { work(run) } }
    cancellable { @client.once(decode(name), **options, &job) } ? "ran" : "skipped"
  end

  def finish = conclude(:finish)
  def fail = conclude(:fail)
  def panic = conclude(:panic)
  def exit = conclude(:exit)
  def time = @lock ? "time #{@lock.left}" : "not-held"

  def cancel
    @thread.raise(Cancelled) unless @held
  end

  def interrupt
    @held = nil
    @thread.raise(Interrupt)
    nil
  end

  def release
    return "not-held" unless (lock = @held)

    @held = nil
    lock.release
    "released"
  end

  def leave
    return "not-held" unless @held&.left&.positive?

    @held.leave_to_lease
    "left"
  end

  private

  def cancellable(&call) = Thread.handle_interrupt(Cancelled => :on_blocking, &call)

  def decode(text) = text.gsub(/%\h\h/) { |code| code[1, 2].hex.chr }

  def times(wait, lease)
    { wait: wait == "forever" ? :forever : Float(wait), lease: (Float(lease) unless lease.start_with?("+")) }
  end

  def hold(lock)
    @lock = @held = lock
    @told = deadline(lock)
    Answers.say(@id, "granted", lock.token, format("%.3f", @told))
    lock.on_end { Answers.say(@id, "ended") if @held }
    nil
  end

  def work(run)
    @lock = @held = run
    Answers.say(@id, "running", run.token, run.round.to_i, run.name)
    run.on_end { Answers.say(@id, "ended") if @held }
    case @verdicts.pop
    when :fail then raise JobError
    when :panic then raise JobBug
    when :exit then Kernel.exit
    end
  end

  def conclude(verdict)
    @held = nil
    @verdicts << verdict
    nil
  end

  def tell_deadline
    return unless (lead = @held)

    later = deadline(lead)
    Answers.say(@id, "until", format("%.3f", @told = later)) if later > @told + 0.5 && lead.left.positive?
  end

  # Returns the deadline in seconds after the line was read, rounded down. The clock is read first, to err early.
  def deadline(lock)
    (Process.clock_gettime(CLOCK) - @began + lock.left).floor(3)
  end
end

# Reads the lines, and gives each a thread.
class Driver
  def initialize
    @clients = { "" => Ticketing::Locks.new }
    @requests = {}
  end

  def run
    Answers.say("ticketing 1")
    $stdin.set_encoding("UTF-8").each_line(chomp: true) do |line|
      # A request can be cancelled only while the client waits.
      thread = Thread.handle_interrupt(Cancelled => :never) { Thread.new { answer(*line.split(/ /, -1)) } }
      Thread.pass until thread.stop? # The request is on its way, so requests keep their order.
    end
  end

  private

  def answer(verb, id, *arguments)
    text = perform(verb, id, id.rpartition("/").first, arguments)
    Answers.say(id, text) if text
  rescue StandardError, JobBug, Interrupt => e
    Answers.say(id, Answers.describe(e))
  end

  def perform(verb, id, client, arguments)
    case verb
    when "features" then "features leave limit"
    when "open" then open_client(client, arguments.to_h { |word| word.split("=", 2) })
    when "close" then @clients.delete(client).close || "closed"
    when "expire" then @clients[client].end_lease(*arguments) ? "expired" : "not-held"
    when "acquire", "lead", "once" then (@requests[id] = Request.new(id, @clients[client])).send(verb, *arguments)
    else perform_on_request(verb, id)
    end
  end

  def perform_on_request(verb, id)
    case verb
    when "release", "leave" then @requests.key?(id) ? @requests[id].public_send(verb) : "not-held"
    when "cancel", "finish", "fail", "panic", "interrupt", "exit", "time" then @requests[id]&.public_send(verb)
    else "invalid unknown verb"
    end
  end

  def open_client(name, settings)
    in_memory = settings["STAND_IN"] == "yes"
    @clients[name] = in_memory ? Ticketing::MemoryLocks.new : Ticketing::Locks.new(settings)
    "opened"
  rescue ArgumentError => e
    "invalid #{e.message}"
  end
end

$stdout.sync = true
Driver.new.run

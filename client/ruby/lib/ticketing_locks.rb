# frozen_string_literal: true

require "monitor"

# Locks that one program at a time can hold, on any machine, from Ticketing servers.
#
#   locks = Ticketing::Locks.new # one for the process, for all of its threads
#
#   locks.lock("order-1234", wait: 5, lease: 30) do |lock|
#     sell(seat, lock.token)
#   end
#
# The program `ticketing` does the work, as one child process.
module Ticketing
  # The lock was not taken, or it was not held until its release.
  class Error < StandardError
    # For so many seconds the key may still be held by somebody; 0: unknown.
    attr_reader :left

    def initialize(message, left = 0.0)
      super(message)
      @left = left.to_f
    end
  end

  # Somebody else held the lock for all of the wait.
  class Timeout < Error; end

  # Not granted: no server, no leader, or a limit. The message says why.
  class Busy < Error; end

  # Not granted, and trying again will not help: the binary is missing, or a setting, secret or certificate is wrong.
  class Misconfigured < Busy; end

  # Perhaps granted, and the answer was lost. Stay out, and ask again after +left+ seconds.
  class Unknown < Error; end

  # The key, the wait or the lease is not allowed.
  class Invalid < Error; end

  # The lease ended before the release, or the lock was released by force.
  # Somebody else may have been at work at the same time.
  class NotHeld < Error; end

  # No server has confirmed the release. The lock ends with its lease at the latest.
  class Unconfirmed < Error; end

  # Takes locks. Make one and share it.
  class Locks
    # +settings+ go before the environment variables of the same names, as in
    # <tt>Locks.new("TICKETING_ADDRS" => "10.0.0.1,10.0.0.2,10.0.0.3", "TICKETING_TOKEN" => secret)</tt>.
    def initialize(settings = {})
      @settings = settings.transform_keys(&:to_s)
      @settings.each { |name, value| Settings.check(name, value) }
      @monitor = Monitor.new
      @ids = 0
    end

    # Waits for the lock, at most +wait+ seconds (0 to 3600), and holds +key+ for at most +lease+ seconds (1 to 250).
    # With a block it yields the Lock, releases it, and returns what the block returned. Without one it returns the Lock.
    # An exception that ends the wait, such as that of <tt>::Timeout.timeout</tt>, leaves no lock behind.
    # +key+ is a String, a Symbol or an Integer. The default lease is 60 s, or the cluster's longest if that is shorter.
    def lock(key, wait: 10, lease: nil, **unknown, &work)
      refuse_keywords(unknown)
      raise Invalid, "wait: :forever: a lock waits at most 3600 seconds; only `lead` waits forever" if wait == :forever

      lease = lease.nil? ? "+60" : seconds_of(:lease, lease) # The plus lets the child shorten it.
      hold(Lock.new(self, text_of(key), lease, @monitor), "acquire", seconds_of(:wait, wait), lease, &work)
    end

    # Becomes the one leader of +name+, for work of any length, and otherwise behaves as #lock. +wait+ may be :forever.
    # If this program dies, another leads within +lease+ seconds (3 to 250, by default 30). The work must stop when
    # Lock#left is 0, or when Lock#on_end tells that the lead is lost.
    def lead(name, wait: 10, lease: nil, **unknown, &work)
      refuse_keywords(unknown)
      wait = [:forever, Float::INFINITY].include?(wait) ? "forever" : seconds_of(:wait, wait)
      lease = lease.nil? ? "+30" : seconds_of(:lease, lease)
      hold(Lead.new(self, text_of(name), lease, @monitor), "lead", wait, lease, &work)
    end

    private

    def hold(lock, request, wait, lease)
      Thread.handle_interrupt(Object => :never) do
        ask(lock, request, "#{wait} #{lease} #{lock.key}")
        lock.await
      end
      return lock unless block_given?

      earlier = $!
      begin
        yield lock
      ensure
        lock.leave($!.equal?(earlier))
      end
    end

    def refuse_keywords(unknown)
      raise ArgumentError, "unknown keyword #{unknown.keys.first}: use wait: and lease:, in seconds" if unknown.any?
    end

    def seconds_of(option, value)
      Float(value)
    rescue TypeError, ArgumentError => e
      raise e.class, "#{option}: #{value.inspect} is no number of seconds"
    end

    # The to_s of other objects may differ between processes, and would then exclude nobody.
    def text_of(key)
      unless [String, Symbol, Integer].any? { |type| key.is_a?(type) }
        raise TypeError, "a key is a String, a Symbol or an Integer, not #{key.class}: make one of its ID"
      end

      key = key.to_s
      raise Invalid, "#{key.inspect}: a key is UTF-8, not #{key.encoding}" unless key.encoding.ascii_compatible?
      raise Invalid, "#{key.inspect}: a key has no line break" if key.b.match?(/[\r\n]/)

      key
    end

    def ask(lock, request, arguments)
      @monitor.synchronize do
        @ids += 1
        loop do
          start unless @child&.usable?
          break if @child.ask(lock, @ids.to_s, request, arguments)
        end
      end
    end

    def start
      @child = Child.new(@settings, @monitor)
      ObjectSpace.define_finalizer(self, @child.method(:finish).to_proc)
    end
  end

  # A lock that is held.
  class Lock
    attr_reader :key

    # The fencing token: larger than that of any lock before.
    attr_reader :token

    # For how many seconds the lock is still held. Work must stop before.
    def left
      @over ? 0.0 : [@ends - Ticketing.now, 0.0].max
    end

    # Calls the block, in a thread of its own, if the lease ends before the release.
    def on_end(&block)
      @monitor.synchronize { @ended ? Thread.new(&block) : @on_end = block }
      nil
    end

    # Gives the lock back. Raises NotHeld if it had ended before, and Unconfirmed if no server answers for 5 s.
    def release
      @monitor.synchronize do
        @late = Ticketing.now >= @ends if @late.nil?
        @answers << ["lost", nil] unless @over || @child.say("release #{@id}")
        @over = true
      end
      outcome, = @answers.pop.tap { |answer| @answers << answer } # It stays for who asks again.
      return if outcome == "released"
      raise NotHeld, "#{key}: #{reason_of_loss(outcome)}" if @late || %w[ended not-held].include?(outcome)

      raise Unconfirmed, "#{key}: release not confirmed; the lease ends the lock"
    end

    # What follows is for Locks and Child.

    def initialize(locks, key, lease, monitor) # :nodoc:
      @locks = locks # whose child ends when nobody refers to it
      @key = key
      @lease = lease
      @began = Ticketing.now # The lease counts from the moment before the request is written.
      @monitor = monitor # guards the state of the lock
      @answers = Queue.new
    end

    def asked(child, id) # :nodoc:
      @child = child
      @id = id
    end

    def await # :nodoc:
      outcome, detail = Thread.handle_interrupt(Object => :immediate) { @answers.pop }
      raise refusal(outcome, detail) if outcome != "granted"
    ensure
      @monitor.synchronize { abandon } unless outcome
    end

    # Ends a block. An error of the work goes before one of its lock, and an unconfirmed release does no harm.
    def leave(succeeded) # :nodoc:
      release
    rescue NotHeld
      raise if succeeded
    rescue Unconfirmed
      nil
    end

    # Takes an answer, with the monitor held. Returns whether others may follow.
    def hear(outcome, detail) # :nodoc:
      if outcome == "granted"
        token, seconds = detail.split
        @token = token.to_i
        @ends = @began + seconds.to_f
        abandon if @abandoned
      elsif @token && !@over # The lease has ended.
        @over = @ended = true
        Thread.new(&@on_end) if @on_end
      end
      @answers << [outcome, detail]
      outcome == "granted"
    end

    private

    # Nobody waits for the lock any more.
    def abandon
      @abandoned = true
      @child.say(@token ? "release #{@id}" : "cancel #{@id}")
    end

    def reason_of_loss(outcome)
      return "the lease ended before the release" if @late || outcome == "ended"

      "the lock was gone before the end of its lease: it was released by force, or the server has lost it"
    end

    def refusal(outcome, detail)
      case outcome
      when "timeout" then Timeout.new("#{key}: somebody else holds the lock", detail)
      when "busy" then (detail.include?("authentication failed") ? Misconfigured : Busy).new("#{key}: #{detail}")
      when "misconfigured" then Misconfigured.new("#{key}: #{detail}")
      when "invalid" then Invalid.new(detail)
      else Unknown.new("#{key}: perhaps granted, and the answer was lost", detail || @lease)
      end
    end
  end

  # A lock whose deadline moves on for as long as this program leads.
  class Lead < Lock
    def release
      @monitor.synchronize { expire }
      super
    end

    # Ends the lead at its deadline, even if the child says nothing. Returns the seconds until then, if it still lasts.
    # The monitor is held.
    def expire # :nodoc:
      return if @over || !@token

      seconds = left
      return seconds if seconds.positive?

      @child.say("release #{@id}")
      hear("ended", nil)
      nil
    end

    def hear(outcome, detail) # :nodoc:
      return false if @ended
      return super unless outcome == "until"

      @ends = @began + detail.to_f if expire
      true
    end

    private

    def reason_of_loss(_outcome)
      "the lead was lost before the release"
    end
  end

  # `ticketing pipe`, and the locks that wait for its answers. docs/languages.md describes its lines.
  class Child # :nodoc:
    ALL = ObjectSpace::WeakMap.new
    TOO_OLD = "this `ticketing` is too old to lead: install a newer one"

    def initialize(settings, monitor)
      program = settings["TICKETING_BINARY"] || ENV["TICKETING_BINARY"] || ""
      program = "ticketing" if program.empty?
      @monitor = monitor
      @locks = {}
      @leads = {} # those of @locks that are leads
      @process = Process.pid
      @io = IO.popen(settings, [program, "pipe"], "r+b")
      @io.sync = true # A fork copies no half-written line.
      ALL[self] = self
      start_reader
    rescue Errno::EAGAIN, Errno::ENOMEM, Errno::EMFILE, Errno::ENFILE => e
      raise Busy, "cannot start #{program}: #{e.message}"
    rescue SystemCallError => e
      raise Misconfigured, "#{e.message}: install ticketing, or set TICKETING_BINARY"
    end

    # A forked process needs a child of its own.
    def usable?
      close_if_forked
      !@over && !@io.closed?
    end

    # The child must see the end of its input when the process that started it ends.
    def close_if_forked
      @io.close if forked? && !@io.closed?
    end

    # Goes on in a daemon, which has replaced the process +before+ and has none of its threads.
    def adopt(before)
      return if @process != before || @io.closed?

      @process = Process.pid
      start_reader
    end

    # Writes an acquire or a lead. Returns false if the child has ended without reading it.
    def ask(lock, id, request, arguments)
      lock.asked(self, id)
      @locks[id] = lock
      @leads[id] = lock if lock.is_a?(Lead)
      # If the child did not start, `lose` tells the lock.
      return true if say("#{request} #{id} #{arguments}") || !@started

      forget(id)
      false
    end

    # Writes a line. Returns false if the child has ended, or is that of a parent, whose locks are not ours to release.
    def say(line)
      return false if forked?

      @io.write("#{line}\n")
      true
    rescue Errno::EPIPE, IOError
      @over = true
      false
    end

    # Ends the child. It releases what is held.
    def finish(_id)
      @io.close_write unless @io.closed?
    end

    private

    def forked?
      @process != Process.pid
    end

    # The thread ends with the program, whoever started it.
    def start_reader
      Thread.new { Thread.handle_interrupt(Object => :immediate) { read } }
    end

    def read_greeting
      @greeting = @io.gets(chomp: true)
      @started = @greeting == "ticketing 1"
      Process.kill(:KILL, @io.pid) if @greeting && !@started # It is another program, and may run on.
    rescue Errno::ESRCH
      nil
    end

    def read
      read_greeting unless @started
      while @started && (line = next_line)
        id, outcome, detail = line.sub(/\A- invalid "lead (\d+) .*/, "\\1 misconfigured #{TOO_OLD}").split(" ", 3)
        detail&.force_encoding(Encoding::UTF_8)
        @monitor.synchronize { forget(id) unless @locks[id]&.hear(outcome, detail) }
      end
      @monitor.synchronize { lose }
    end

    # Waits for a line, and meanwhile ends each lead at its deadline. The time of select stands still while the machine
    # is suspended, so it waits a second at most.
    def next_line
      while (left = @monitor.synchronize { @leads.values.filter_map(&:expire).min })
        break if IO.select([@io], nil, nil, [left, 1].min)
      end
      @io.gets(chomp: true)
    end

    def forget(id)
      @locks.delete(id)
      @leads.delete(id)
    end

    def lose
      @over = true
      @io.close
      reason = "`ticketing pipe` did not start (#{$?}): see standard error"
      refusal = $?&.signaled? && !@greeting ? "busy" : "misconfigured"
      @locks.each_value { |lock| @started ? lock.hear("lost", nil) : lock.hear(refusal, reason) }
      @locks.clear
      @leads.clear
    end
  end

  # Tells each Child when the program forks.
  module Forks # :nodoc:
    def self.entered
      Child::ALL.keys.each(&:close_if_forked)
    end

    def _fork
      super.tap { |pid| Forks.entered if pid.zero? }
    end

    def daemon(*)
      before = Process.pid
      super.tap { Child::ALL.keys.each { |child| child.adopt(before) } }
    end

    # Ruby 3.0 has no Process._fork.
    module Ruby30
      def fork(&block)
        return super.tap { |pid| Forks.entered unless pid } unless block

        super do
          Forks.entered
          block.call
        end
      end
    end

    unless Process.respond_to?(:_fork)
      [Process, Kernel].each { |owner| owner.singleton_class.prepend(Ruby30) }
      Object.prepend(Ruby30.dup.tap { |hook| hook.send(:private, :fork) })
      remove_method :_fork # Libraries take it for a sign of Ruby 3.1.
    end
    Process.singleton_class.prepend(self)
  end

  # Settings are environment variables of the child, which would ignore one with a wrong name.
  module Settings # :nodoc:
    NAMES = {
      "ADDRS" => /\A(ADDR(ESS)?|HOST|SERVER|ENDPOINT|URL)E?S?\z/, "TOKEN" => /\A(TOKEN|SECRET|PASSWORD)\z/,
      **%w[TOKEN_FILE NAME BINARY TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY]
        .to_h { |name| [name, /\A#{name.delete("_")}\z/] }
    }.freeze

    # Raises for a name that was meant to be one of ours. Other variables, such as PATH, pass.
    def self.check(name, value)
      return if ENV[name] == value

      word = name.upcase.delete("^A-Z").delete_prefix("TICKETING")
      right, = NAMES.find { |_, pattern| pattern.match?(word) }
      return if right ? name == "TICKETING_#{right}" : name == name.upcase || name.end_with?("_proxy")

      advice = right ? "TICKETING_#{right}" : "a variable such as TICKETING_ADDRS or TICKETING_TOKEN"
      raise ArgumentError, "unknown setting #{name.inspect}: use #{advice}"
    end
  end

  # Seconds on a clock that also runs while the machine is suspended.
  def self.now # :nodoc:
    Process.clock_gettime(Process.const_defined?(:CLOCK_BOOTTIME) ? Process::CLOCK_BOOTTIME : Process::CLOCK_MONOTONIC)
  end
end

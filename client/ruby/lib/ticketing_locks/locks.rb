# frozen_string_literal: true

module Ticketing
  # Takes locks. Make one and share it.
  class Locks
    # Each keyword stands for the environment variable of its name, as +token_file+ does for TICKETING_TOKEN_FILE:
    # <tt>Locks.new(addrs: %w[10.0.0.1 10.0.0.2 10.0.0.3], token_file: "/run/secrets/ticketing")</tt>.
    # +settings+ has variables by their full names, as in <tt>Locks.new("TICKETING_TOKEN" => secret)</tt>.
    # Keywords override +settings+, and both override the environment.
    # +logger+ is a Logger, and nil logs nothing. By default, warnings go to standard error through Kernel#warn.
    def initialize(settings = {}, addrs: nil, token: nil, token_file: nil, name: nil,
                   tls_ca: nil, tls_client_cert: nil, tls_client_key: nil, tls_insecure: nil,
                   logger: Log::Default, **variables)
      unless settings.respond_to?(:transform_keys)
        raise TypeError, %(the settings are a Hash, not #{settings.class}: use addrs: ["10.0.0.1", "10.0.0.2"], ) \
                         "which stands for TICKETING_ADDRS"
      end

      @settings = settings.transform_keys(&:to_s).merge(variables.transform_keys(&:to_s))
      @settings.each { |variable, value| Settings.check(variable, value) }
      keywords = {
        addrs: addrs, token: token, token_file: token_file, name: name,
        tls_ca: tls_ca, tls_client_cert: tls_client_cert, tls_client_key: tls_client_key, tls_insecure: tls_insecure
      }
      @settings = Settings.combine(@settings, keywords.compact)
      @log = Log.new(logger)
      @monitor = TrapSafeMonitor.new
      @unsettled_rounds = UnsettledRounds.new(@monitor)
    end

    # Waits for the lock, at most +wait+ seconds (0 to 3600), and holds +key+ for at most +lease+ seconds (1 to 250).
    # With a block it yields the Lock, releases it, and returns the block's result. Without one it returns the Lock.
    # It raises TypeError if the block returns a lazy enumerator, whose work would run after the release.
    # An exception that ends the wait, such as that of <tt>::Timeout.timeout</tt>, leaves no lock behind.
    # +key+ is a String, a Symbol or an Integer. The default lease is 60 s, or the cluster's longest if that is shorter.
    def lock(key, wait: 10, lease: nil, **unknown, &work)
      refuse_keywords(unknown) unless unknown.empty?
      raise Invalid, "wait: :forever: a lock waits at most 3600 seconds; only `lead` waits forever" if wait == :forever

      seconds = lease.nil? ? 60 : seconds_of(:lease, lease)
      request = Request.new(text_of(key), seconds_of(:wait, wait), seconds, lease.nil?)
      hold(Lock.new(self, request, @monitor), &work)
    end

    # Becomes the one leader of +name+, for work of any length, and otherwise behaves as #lock. +wait+ may be :forever.
    # A lead and a lock of the same name exclude each other.
    # If this program dies, another leads within +lease+ seconds (3 to 250, by default 30). The work must stop when
    # Lock#left is 0, or when Lock#on_end tells that the lead is lost. With a +limit+ (0.001 seconds to 366 days), the
    # lead is lost that long after its grant, and is released even if the work still runs.
    def lead(name, wait: 10, lease: nil, limit: nil, **unknown, &work)
      refuse_keywords(unknown) unless unknown.empty?
      wait = wait == :forever ? Float::INFINITY : seconds_of(:wait, wait)
      seconds = lease.nil? ? 30 : seconds_of(:lease, lease)
      limit = seconds_of(:limit, limit) unless limit.nil?
      request = Request.new(text_of(name), wait, seconds, lease.nil?, true, limit)
      hold(Lead.new(self, request, @monitor), &work)
    end

    # Runs a scheduled job on one instance of many. It yields a Run unless another instance has the current +round+,
    # which is whole seconds from 1 s to 366 days. It returns whether the job ran here. If it raises Busy or Unknown,
    # perhaps no instance has run the job. +name+ has at most 107 bytes.
    #
    # Only a job that returns is done, also by +next+, +break+, +return+ or +throw+. The servers then mark the round, so
    # later calls skip it even after this process has exited. If that fails within 5 s, the logger gets a warning.
    #
    # After an exception the round is released, so the next call runs the job again. The call first waits until a tenth
    # of the window has passed since its start, or half the round if that is less, so that instances that are on time
    # skip a job that fails at once. There is no pause after a signal, a kill of the thread or fiber, Async::Stop, or a
    # <tt>Timeout.timeout</tt> around the call. A timeout that raises an ordinary exception in the job, as under a fiber
    # scheduler, gets the pause. If the process exits in the job, the round is free within the window.
    #
    # +round+:: the shortest time between two runs, at most 15 minutes, with +scheduled+ if that time is known
    # +window+:: how long the round stays taken if this process dies in the job: 1 to 250 seconds, by default 50
    # +no_overlap+:: skips the job, with a warning, while an earlier run has not finished
    # +release_on_failure+:: releases without a pause, and after an exit too: for supervisors, polling and unit tests
    # +scheduled+:: a Time that selects the round in place of the clock
    #
    # A round of <tt>1.month</tt> or <tt>1.year</tt> is refused. Before Ruby 3.3, the call prepends two methods to
    # Timeout::Error, which only watch, to tell a timeout from a +break+.
    def once(name, round:, window: nil, no_overlap: false, release_on_failure: false, scheduled: nil, &job)
      raise ArgumentError, "once needs the job as a block" unless job

      window = seconds_of(:window, window) unless window.nil?
      schedule = Schedule.new(text_of(name), round: seconds_of(:round, round), window: window, scheduled: scheduled)
      options = { no_overlap: no_overlap, release_on_failure: release_on_failure }
      call = Once.new(schedule, @log, @unsettled_rounds, **options) do |kind, request, leads|
        leads << kind.new(self, request, @monitor)
        hold(leads.last)
      end
      call.run(&job)
    end

    # Ends every lock and lead that was not left to its lease, fails every wait with Busy, and returns when they are
    # released. That takes about 5 s if no server answers. Afterwards #lock and #lead raise Misconfigured.
    # It may be called more than once, and inside +trap+.
    def close
      transport = @monitor.synchronize do
        @closed = true
        @transport&.close
        @transport
      end
      @monitor.unlocked do
        transport&.join
        @log.join
      end
      nil
    end

    # Shows no setting, because one of them may be the secret.
    def inspect
      "#<#{self.class}>"
    end

    private

    # An exception from another thread may also strike inside the ensure clause of #work_under, before the release.
    def hold(lock, &work)
      lock.await unless Thread.handle_interrupt(DEFER_INTERRUPTS) { ask(lock) }
      lock.check_in_time
      result = block_given? ? work_under(lock, &work) : lock
      done = true
      result
    ensure
      lock.abandon unless done || lock.left_to_lease
    end

    def work_under(lock)
      Work.run(->(succeeded) { lock.end_block(succeeded) }) { Work.check_finished(lock.key, yield(lock)) }
    end

    def refuse_keywords(unknown)
      unknown.each_key { |keyword| Settings.refuse_namespace(keyword.to_s) }
      raise ArgumentError, "unknown keyword #{unknown.keys.first}: use wait: and lease:, in seconds"
    end

    def seconds_of(option, value)
      Float(value)
    rescue TypeError, ArgumentError => e
      raise e.class, "#{option}: #{value.inspect} is no number of seconds"
    end

    # The to_s of other objects may differ between processes, and would then exclude nobody.
    def text_of(key)
      return key if key.instance_of?(String) && key.ascii_only? # the usual case

      unless [String, Symbol, Integer].any? { |type| key.is_a?(type) }
        raise TypeError, "a key is a String, a Symbol or an Integer, not #{key.class}: make one of its ID"
      end

      key = key.to_s
      raise Invalid, "#{key.b.inspect}: a key is UTF-8, not #{key.encoding}" unless key.encoding.ascii_compatible?

      key
    end

    # Returns whether the lock has been granted already.
    def ask(lock)
      request = lock.request
      @monitor.synchronize do
        nil until usable_transport(request.key).ask(lock, request)
      end
      lock.send_request
    end

    # The monitor is held.
    def usable_transport(key)
      return @transport if !@closed && @transport&.usable?

      start unless @closed
      return @transport unless @closed

      @transport&.close # A signal handler may have closed these Locks during the start.
      raise Misconfigured, "#{Ticketing.escape(key)}: these Locks are closed: make new ones"
    end

    def start
      @transport = new_transport
      ObjectSpace.define_finalizer(self, @transport.method(:finish).to_proc)
    end

    def new_transport
      Native::NativeTransport.new(Settings.environment(@settings), @monitor, @log)
    end
  end
end

# frozen_string_literal: true

require_relative "schedule"
require_relative "contest"
require_relative "thrown_timeouts"

module Ticketing
  # What Locks#once tells its job.
  class Run
    # The name of the job. The job fences its writes on this name.
    attr_reader :name

    # The start of the round, as a Time in UTC.
    attr_reader :round

    # The fencing token.
    attr_reader :token

    def initialize(name, round, token, lead) # :nodoc:
      @name = name
      @round = round
      @token = token
      @lead = lead
    end

    # For how many seconds the lead of the name is still held. Without +no_overlap+ it is Float::INFINITY.
    def left
      @lead ? @lead.left : Float::INFINITY
    end

    # Calls the block, in a thread of its own, if the lead of the name is lost. That happens only with +no_overlap+.
    def on_end(&block)
      @lead&.on_end(&block)
    end
  end

  # One call of Locks#once. docs/internals/protocol-once.md has the rule, and the numbers of its steps.
  class Once
    DEFAULT_WINDOW = 50
    LEAD_LEASE = 30
    ROUND_LEAD_SUFFIX = "#lead.1" # The round key itself is taken by the lock of step 1.

    # The block takes a Request and a list. It appends the Lock to the list before it asks for it, so that no exception
    # can come between the grant and the duty to release it. It returns the Lock when it is granted.
    def initialize(schedule, log, no_overlap:, release_on_failure:, &take)
      @schedule = schedule
      @log = log
      @no_overlap = no_overlap
      @release_on_failure = release_on_failure
      @take = take
      @began = Ticketing.now
      @start = schedule.round_start(wall_millis)
      @key = schedule.round_key(@start)
      @patience = (schedule.window || DEFAULT_WINDOW) / 4.0
      @consequence = "the job #{Ticketing.escape(schedule.name)} was not run here, and perhaps on no instance"
      @attempts = [] # of all steps, in their order
      @keeps_round = false # The grants of steps 1 and 2 outlast the call.
    end

    # Returns whether the job ran. If an exception interrupts the releases, the rest of them is sent without waiting.
    def run(&job)
      take_steps(&job)
    ensure
      Thread.handle_interrupt(DEFER_INTERRUPTS) { unwanted.each(&:abandon) }
    end

    private

    def take_steps(&job)
      return false unless lock_round && lead_round

      may_run = !@no_overlap || lead_name
      check_round if may_run
      keep_round # If an earlier run has not finished, all instances skip this round.
      if may_run
        run_job(&job)
      else
        @log.warn("the job #{Ticketing.escape(@schedule.name)} was skipped, because an earlier run has not finished")
        @log.join # A program that cron has started ends now.
      end
      may_run
    ensure
      give_back
    end

    def lock_round
      window = @schedule.window
      @round_lock = contest(leads: false) do
        Request.new(@key, 0.0, window || DEFAULT_WINDOW, window.nil?, false, nil, true)
      end
      return false unless @round_lock

      @patience = @round_lock.left / 4 unless window # The default may have been cut to the cluster's longest lease.
      return true if Ticketing.now <= @began + @patience

      # The window of another instance may have ended unnoticed meanwhile.
      raise Busy, "#{@consequence}: #{Ticketing.escape(@key)} was not granted within #{@patience.round(3)} s, a " \
                  "quarter of the window"
    end

    def lead_round
      @round_lead = contest(leads: true) do
        limit = @schedule.round_limit(@start, wall_millis)
        Request.new(@key + ROUND_LEAD_SUFFIX, 0.0, LEAD_LEASE, true, true, limit, true)
      end
      !@round_lead.nil?
    end

    def lead_name
      @name_lead = contest(leads: true) { Request.new(@schedule.name, 0.0, LEAD_LEASE, true, true) }
      !@name_lead.nil?
    end

    def contest(leads:)
      Contest.new(leads: leads, patience: @patience, consequence: @consequence).enter { @take.call(yield, @attempts) }
    end

    # After a pause of the process, another instance may have run this round.
    def check_round
      return if @round_lock.left.positive? || @round_lead.left.positive?

      raise Busy, "#{@consequence}: the window ended before the job could start"
    end

    def keep_round
      @round_lock.leave_to_lease
      raise Busy, "#{@consequence}: the Locks were closed, or their thread has ended" if @round_lock.cut_short?

      @keeps_round = true
    end

    # A job that returns a lazy enumerator has not done its work, so it gives the round back.
    def run_job
      ThrownTimeouts.watch if @release_on_failure
      Work.run(method(:finish_job)) do
        result = yield Run.new(@schedule.name, @start, (@name_lead || @round_lock).token, @name_lead)
        @keeps_round = false if Enumerator::Lazy === result # rubocop:disable Style/CaseEquality -- for a BasicObject
        Work.check_finished(@schedule.name, result)
      end
    end

    def finish_job(succeeded)
      if @release_on_failure && (!succeeded || ThrownTimeouts.under_way?)
        @keeps_round = false
      elsif succeeded
        @name_lead&.end_block(true)
      end
    end

    # The last grant goes first. If the lock went before the lead of the round, the next instance could take the lock,
    # find the lead held, and skip.
    def unwanted
      kept = @keeps_round ? [@round_lock, @round_lead] : []
      (@attempts - kept).reverse
    end

    def give_back
      unwanted.select(&:token).each do |lock|
        lock.release
      rescue Error
        next # A failed release never replaces the result of the call.
      end
    end

    # A test may fake this clock, because no lease depends on it.
    def wall_millis = Schedule.millis_of(Time.now)
  end
  private_constant :Once
end

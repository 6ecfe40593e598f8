# frozen_string_literal: true

require_relative "schedule"
require_relative "contest"
require_relative "round_lead"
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

    # The block takes a class of Lead, a Request and a list. It appends the lead to the list before it asks for it, so
    # that no exception can come between the grant and the duty to release it. It returns the lead when it is granted.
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
      @ending = :release # what becomes of the lead of the round: :release, :mark, or :leave it to its lease
    end

    # Returns whether the job ran. If an exception interrupts the releases or the mark, the rest of them is sent without
    # waiting.
    def run(&job)
      take_steps(&job)
    ensure
      Thread.handle_interrupt(DEFER_INTERRUPTS) do
        unwanted.each(&:abandon)
        @round_lead.mark(@schedule.mark_seconds) if @ending == :mark
        @round_lead.leave_to_lease if @ending == :leave
      end
    end

    private

    def take_steps(&job)
      return false unless lead_round

      if @no_overlap && !lead_name
        skip_round
        return false
      end
      keep_round
      run_job(&job)
      true
    ensure
      give_back
      mark_round if @ending == :mark
    end

    def lead_round
      window = @schedule.window
      lease = [window || DEFAULT_WINDOW, Limits::MIN_LEAD_LEASE].max
      @round_lead = contest(RoundLead, Request.new(@key, 0.0, lease, window.nil?, true))
      return false unless @round_lead

      @patience = @round_lead.left / 4 unless window # The default may have been cut to the cluster's longest lease.
      return true if Ticketing.now <= @began + @patience

      # The window of another instance may have ended unnoticed meanwhile.
      raise Busy, "#{@consequence}: #{Ticketing.escape(@key)} was not granted within #{@patience.round(3)} s, a " \
                  "quarter of the window"
    end

    def lead_name
      @name_lead = contest(Lead, Request.new(@schedule.name, 0.0, LEAD_LEASE, true, true))
      !@name_lead.nil?
    end

    def contest(kind, request)
      Contest.new(patience: @patience, consequence: @consequence).enter { @take.call(kind, request, @attempts) }
    end

    # An earlier run has not finished, so all instances skip this round.
    def skip_round
      @ending = :mark
      @log.warn("the job #{Ticketing.escape(@schedule.name)} was skipped, because an earlier run has not finished")
      @log.join # A program that cron has started ends next.
    end

    # After a pause of the process, another instance may have run this round.
    def keep_round
      return if @round_lead.keep

      raise Busy, "#{@consequence}: the lead of the round was lost, or the Locks were closed"
    end

    # A job that returns a lazy enumerator has not done its work, so it gives the round back.
    def run_job
      ThrownTimeouts.watch if @release_on_failure
      run = Run.new(@schedule.name, @start, (@name_lead || @round_lead).token, @name_lead)
      Work.run(method(:finish_job)) do
        @ending = :mark unless @release_on_failure
        result = yield run
        @ending = Enumerator::Lazy === result ? :release : :mark # rubocop:disable Style/CaseEquality -- a BasicObject
        Work.check_finished(@schedule.name, result)
      rescue SystemExit, SignalException # The program is ending. That counts as a crash, so no mark is made.
        @ending = :leave if @ending == :mark
        raise
      end
    end

    # The exit of the program kills its threads. Their jobs have neither failed nor finished.
    def finish_job(succeeded)
      if !succeeded
        @ending = :leave if Work.killed? && !Thread.main.alive?
      elsif !(@release_on_failure && ThrownTimeouts.under_way?)
        @ending = :mark
        @name_lead&.end_block(true)
      end
    end

    # The last grant goes first. If the round went before the name, the next instance could take the round, find the
    # name held, and skip.
    def unwanted
      kept = @ending == :release ? [] : [@round_lead]
      (@attempts - kept).reverse
    end

    def give_back
      unwanted.select(&:token).each do |lock|
        lock.release
      rescue Error
        next # A failed release never replaces the result of the call.
      end
    end

    def mark_round
      @round_lead.mark(@schedule.mark_seconds)
      @round_lead.await_mark
    end

    # A test may fake this clock, because no lease depends on it.
    def wall_millis = Schedule.millis_of(Time.now)
  end
  private_constant :Once
end

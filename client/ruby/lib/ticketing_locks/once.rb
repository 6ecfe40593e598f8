# frozen_string_literal: true

require_relative "schedule"
require_relative "contest"
require_relative "round_lead"
require_relative "thrown_timeouts"
require_relative "unsettled_rounds"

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
    RECHECK = 0.02 # seconds after which the pause notices its end, a lost lead or closed Locks

    # The block takes a class of Lead, a Request and a list. It appends the lead to the list before it asks for it, so
    # that no exception can come between the grant and the duty to release it. It returns the lead when it is granted.
    def initialize(schedule, log, unsettled_rounds, no_overlap:, release_on_failure:, &take)
      @schedule = schedule
      @log = log
      @unsettled_rounds = unsettled_rounds
      @no_overlap = no_overlap
      @release_on_failure = release_on_failure
      @take = take
      @began = Ticketing.now
      @start = schedule.round_start(wall_millis)
      @key = schedule.round_key(@start)
      @needs_mark = unsettled_rounds.include?(@key) # An earlier call may still hold the round or the name.
      @window = schedule.window || DEFAULT_WINDOW
      @consequence = "the job #{Ticketing.escape(schedule.name)} was not run here, and perhaps on no instance"
      @attempts = [] # of all steps, in their order
      @settled = [] # the attempts that were refused, or whose release was answered
      @returned = false # The job has reached its end, or +next+.
      # What becomes of the lead of the round: :mark, :release, :pause and then release, or :leave it to its lease.
      @ending = :release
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
        record_if_unsettled
      end
    end

    private

    def take_steps(&job)
      return false unless lead_round

      if @no_overlap && !lead_name
        warn_of_overlap
        return false
      end
      keep_round
      run_job(&job)
      true
    ensure
      end_round
    end

    # How long one step keeps asking.
    def patience = @window / 4.0

    def lead_round
      default = @schedule.window.nil?
      lease = [@window, Limits::MIN_LEAD_LEASE].max
      @round_lead = contest(RoundLead, Request.new(@key, 0.0, lease, default, true))
      return false unless @round_lead

      @window = @round_lead.left if default # The default may have been cut to the cluster's longest lease.
      return true if Ticketing.now <= @began + patience

      # The window of another instance may have ended unnoticed meanwhile.
      raise Busy, "#{@consequence}: #{Ticketing.escape(@key)} was not granted within #{patience.round(3)} s, a " \
                  "quarter of the window"
    end

    def lead_name
      @name_lead = contest(Lead, Request.new(@schedule.name, 0.0, LEAD_LEASE, true, true))
      !@name_lead.nil?
    end

    def contest(kind, request)
      Contest.new(patience: patience, consequence: @consequence, needs_mark: @needs_mark).enter do
        @take.call(kind, request, @attempts)
      rescue Timeout, Busy, Invalid
        @settled << @attempts.last
        raise
      end
    end

    def record_if_unsettled
      return if @ending == :mark || (@attempts - @settled).empty?

      @unsettled_rounds.add(@key, [@schedule.window || DEFAULT_WINDOW, LEAD_LEASE].max)
    end

    def warn_of_overlap
      @log.warn("the job #{Ticketing.escape(@schedule.name)} was skipped, because an earlier run has not finished")
      @log.join # A program that cron has started ends next.
    end

    # After a pause of the process, another instance may have run this round.
    def keep_round
      return if @round_lead.keep(at_exit: !@release_on_failure)

      raise Busy, "#{@consequence}: the lead of the round was lost, or the Locks were closed"
    end

    def run_job
      run = Run.new(@schedule.name, @start, (@name_lead || @round_lead).token, @name_lead)
      ThrownTimeouts.watch do
        Work.run(method(:finish_job)) do
          Work.check_finished(@schedule.name, yield(run))
          @returned = true
        end
      end
    rescue Exception => e # rubocop:disable Lint/RescueException -- it is raised again
      # An interrupt that meets the release of the name does not undo the work of a job that has returned.
      @ending = ending_after(e) if @ending != :mark || e.is_a?(NotHeld)
      raise
    end

    # +succeeded+ says that the job has not raised, and that its thread was not killed. That includes +break+, +return+
    # and +throw+, which an ensure clause cannot tell apart.
    def finish_job(succeeded)
      if succeeded && (@returned || !cut_off?)
        @ending = :mark if !@name_lead || @name_lead.left.positive?
        @name_lead&.end_block(true)
        @ending = :mark
      elsif Work.killed? && !Thread.main.alive? && !@release_on_failure # The exit of the program kills its threads.
        @ending = :leave
      end
    end

    # An old Timeout and Fiber#kill leave the job as +break+ does. Ruby has no way to ask whether a fiber was killed,
    # but it kills the fiber again when control comes back to it. So in such a fiber this method does not return.
    def cut_off?
      Fiber.new { nil }.resume if Fiber.method_defined?(:kill)
      ThrownTimeouts.under_way?
    end

    # After SystemExit the job has run its ensure clauses, so release on failure need not wait for the process to end.
    def ending_after(error)
      return :release if @release_on_failure

      case error
      when SystemExit then :leave
      when SignalException, *Ticketing.find_class(:Timeout, :ExitException), *Ticketing.find_class(:Async, :Stop)
        :release
      else :pause
      end
    end

    # The name goes first. If the round went before it, the next instance could take the round, find the name held, and
    # skip. An exception that ends the pause still waits for the release of the round.
    def end_round
      give_back(@name_lead)
      begin
        pause_after_failure if @ending == :pause
      ensure
        give_back(@round_lead) if releases_round?
      end
      mark_round if @ending == :mark
    end

    def releases_round? = %i[release pause].include?(@ending)

    # Returns the attempts that are to be released, the last one first.
    def unwanted
      kept = releases_round? ? [] : [@round_lead]
      (@attempts - kept).reverse
    end

    # A failed release never replaces the result of the call.
    def give_back(lead)
      return unless lead

      lead.release
      @settled << lead
    rescue Error => e
      @settled << lead unless e.is_a?(Unconfirmed)
    end

    # Keeps the round until the instances that are on time have asked, so that they skip a job that fails at once.
    def pause_after_failure
      end_at = @began + [@window / 10.0, @schedule.round / 2.0].min
      sleep RECHECK while Ticketing.now < end_at && @round_lead.left.positive?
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

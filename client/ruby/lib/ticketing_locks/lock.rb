# frozen_string_literal: true

module Ticketing
  # A lock that is held.
  class Lock
    # The key, or the name of a lead.
    attr_reader :key

    # The fencing token: larger than that of any lock before.
    attr_reader :token

    # For how many seconds the lock is still held. Work must stop before. In a forked process it is 0.
    def left
      @monitor.synchronize { expire.tap { tell_end } } || 0.0
    end

    # Calls the block, in a thread of its own, if the lock ends before the release: with its lease, by Locks#close,
    # or by a fork. A forked process calls it after a second, or in #left if that comes first. Each call adds a block.
    # If the process is at its limit of threads, the block is called as soon as a thread can start.
    def on_end(&block)
      return unless block

      @monitor.synchronize do
        expire
        (@on_end ||= []) << block
        tell_end
        watch_alone if @alone
      end
      nil
    end

    # Gives the lock back. Raises NotHeld if it had ended before, and Unconfirmed if no server answers for 5 s.
    # It may be called inside +trap+.
    def release
      Thread.handle_interrupt(DEFER_INTERRUPTS) do
        @monitor.synchronize do
          return if @releasing # A signal handler has interrupted this very release, which goes on after the handler.

          @late = !expire && Ticketing.now >= @ends if @late.nil?
          give_back(caller_sends: true)
        end
        @transport.send_release(self, @id) unless @outcome
      end
      @monitor.unlocked { @transport.wait_for(@finished) } unless @outcome
      return if @outcome == "released"

      held = !@late && [nil, "unconfirmed", "lost"].include?(@outcome)
      raise_error(held ? Unconfirmed.new("#{Ticketing.escape(key)}: #{UNCONFIRMED}") : loss)
    end

    # Lets the lock stay until its lease ends. A lead is no longer extended. The end of the block, Locks#close and the
    # exit of the program do not release it, but #release does. It has no effect on a lock that has ended.
    def leave_to_lease
      Thread.handle_interrupt(DEFER_INTERRUPTS) do
        @monitor.synchronize do
          next if @left_to_lease || !expire

          @left_to_lease = true
          @transport.leave(@id)
        end
      end
      nil
    end

    def inspect
      "#<#{self.class} #{Ticketing.escape(key)} token=#{token}>"
    end

    # What follows is for Locks and the transports.

    UNCONFIRMED = "release not confirmed; the lease ends the lock"
    private_constant :UNCONFIRMED

    # What was asked for, and whether #leave_to_lease has taken effect.
    attr_reader :request, :left_to_lease # :nodoc:

    def initialize(locks, request, monitor) # :nodoc:
      @locks = locks # whose transport ends when nobody refers to it
      @request = request
      @key = request.key
      @monitor = monitor # guards the state of the lock
      @answered = Gate.new # is closed when the lock is granted or refused
      @finished = Gate.new # is closed when @outcome is set
    end

    def asked(transport, id) # :nodoc:
      @id = id # comes before the transport, because #abandon may follow any line
      @asked_before_exit = Thread.main.alive?
      @transport = transport
    end

    # Returns whether the lock has been granted already.
    def send_request # :nodoc:
      @transport.send_request(self, @id, @request)
      @token && !@outcome
    end

    def await # :nodoc:
      @monitor.unlocked { @transport.wait_for(@answered) }
      raise_error(refusal) unless @token && (!@outcome || @monitor.synchronize { @ended })
    end

    # Raises if the lock has ended before its caller could go on, for example because another fiber kept the thread.
    def check_in_time # :nodoc:
      return if Ticketing.now < @ends && !@over

      raise Unknown, "#{Ticketing.escape(key)}: the grant came too late to be used: the lock had ended before this " \
                     "program could go on"
    end

    # Withdraws the request, or gives back its grant, because nobody waits for the lock any more.
    def abandon # :nodoc:
      Thread.handle_interrupt(DEFER_INTERRUPTS) do
        @monitor.synchronize do
          next if @token.nil? && (@abandoned || @outcome)

          @abandoned = true
          # Ctrl-C cannot be deferred, so it may have come between #give_back and the sending of the release.
          @transport.release(@id) if @over && !@outcome
          @token ? give_back : @transport&.cancel(@id)
        end
      end
    end

    # Ends a block. An error of the work goes before one of its lock, and an unconfirmed release does no harm,
    # unless the work was told that its lock had ended.
    def end_block(succeeded) # :nodoc:
      return release unless @left_to_lease

      raise_error(loss) if left.zero? && @ended
    rescue NotHeld
      raise if succeeded
    rescue Unconfirmed
      raise_error(loss) if succeeded && @ended
    end

    # Takes the grant. Only the thread that has asked for the lock may call this without the monitor.
    def granted(token, deadline) # :nodoc:
      return if @outcome || @token

      @ends = deadline
      @token = token
      @answered.close
      give_back if @abandoned
    end

    # Takes the confirmation of the release, or of a mark. It needs no monitor, because the lock is over already.
    def released # :nodoc:
      @outcome ||= "released"
      @finished.close
    end

    # Takes the end of the request or of the grant, such as "timeout", "ended" or "closed". The monitor is held.
    def hear(outcome, detail, cause = nil) # :nodoc:
      return if @outcome
      return watch_alone if @left_to_lease && !@over && %w[closed lost].include?(outcome)

      finish(outcome, detail, cause)
    end

    # Takes a later deadline of a lead, with the monitor held. A lead that has ended stays lost, and returns nil.
    def extended(deadline) # :nodoc:
      @ends = deadline if expire
    end

    # Ends the lock at its deadline, even if the transport says nothing. Returns the seconds until then, if it still
    # lasts. The monitor is held.
    def expire # :nodoc:
      @transport.close_if_forked
      finish("forked", nil) if @alone && !@outcome && @transport.forked?
      return if @over || @releasing || !@token

      seconds = @ends - Ticketing.now
      return seconds if seconds.positive?

      end_at_deadline
      nil
    end

    # Returns whether somebody may sleep until the transport's thread has an answer about this lock.
    def awaits_answer? # :nodoc:
      @token ? @over : @asked_before_exit
    end

    private

    # With +caller_sends+, the caller sends the release after it has let go of the monitor.
    def give_back(caller_sends: false)
      # A lost lead keeps its key until its release, because its work may still run.
      return @outcome == "ended" && @transport.release(@id) if @over

      begin
        @releasing = true
        said = !@alone && (caller_sends || @transport.release(@id))
        @over = true
        finish("lost", nil) unless said || @outcome
      ensure
        @releasing = false
      end
    end

    def finish(outcome, detail, cause = nil)
      @outcome = outcome # comes first, so that a grant without the monitor is seen here, or sees the outcome
      @ended = @token && !@over && !@releasing
      @cut_early = @ended && Ticketing.now < @ends
      @detail = detail
      @cause = cause
      @over = true
      # The collector may find this lock on the stack of the transport's thread, and would then never end that thread.
      # A lock that has ended before its release keeps the transport, because its work may still run.
      @locks = nil unless @ended
      @answered.close
      @finished.close
      report_end if @ended
      return tell_end unless outcome == "forked" && @on_end

      # Many forks only lead to an exec, and a block that stops the program's work must not run for those.
      in_thread do
        sleep 1
        @monitor.synchronize { tell_end }
      end
    end

    # A lock that was left to its lease outlives its transport. It needs a thread only to call the block of #on_end.
    def watch_alone
      @alone = true
      return if !@on_end || @watcher&.alive?

      @watcher = in_thread { sleep [left, 1].min while left.positive? }
    end

    # Calls the blocks of #on_end once, if the lock has ended. The monitor is held.
    def tell_end
      return unless @ended && @on_end

      blocks = @on_end
      @on_end = nil
      waiting = blocks.reject { |block| in_thread(&block) }
      return if waiting.empty?

      @on_end = waiting
      @transport.tell_end_later(self)
    end

    # Returns nil if no thread can start.
    def in_thread(&block)
      return unless Thread.main.alive? # An exiting program can start no thread.

      Thread.new { Thread.handle_interrupt(ALLOW_INTERRUPTS) { block.call } }
    rescue ThreadError
      nil
    end

    def end_at_deadline
      finish("ended", nil)
      @transport.release(@id) unless @left_to_lease
    end

    # The end of a lock's lease is not logged.
    def report_end; end

    def raise_error(error)
      @cause ? raise(error, cause: @cause) : raise(error)
    end

    def loss
      NotHeld.new("#{Ticketing.escape(key)}: #{reason_of_loss}")
    end

    def reason_of_loss
      return "the lock belongs to the parent of this forked process" if @outcome == "forked"
      return "the Locks were closed before the release" if @outcome == "closed"
      return "the client's thread has ended before the release" if @outcome == "lost"

      reason_of_end
    end

    def reason_of_end
      return "the lease ended before the release" if @late || @outcome == "ended"

      "the lock was gone before the end of its lease: it was released by force, or the server has lost it"
    end

    def lease_too_long?
      return false if request.leads

      request.lease > 1 && @detail.b.include?("invalid_lease: ")
    end

    def holder
      held_here = @monitor.synchronize { @transport.holds?(request) }
      return "somebody else holds the lock" unless held_here

      "the key is held in this process, probably by another thread or fiber " \
        "(if this call is nested in the holder's work: this client holds the key itself, and locks are not reentrant)"
    end

    def refusal
      name = Ticketing.escape(key)
      case @outcome
      when "timeout" then Timeout.new("#{name}: #{holder}", @detail)
      when "busy" then Busy.new("#{name}: #{@detail}")
      when "closed" then Busy.new("#{name}: the Locks were closed during the wait")
      when "misconfigured" then Misconfigured.new("#{name}: #{@detail}")
      when "invalid" then Invalid.new(lease_too_long? ? "#{@detail}. #{Limits::LONG_WORK_ADVICE}" : @detail)
      else Unknown.new("#{name}: perhaps granted, and the answer was lost", @detail || request.lease)
      end
    end
  end
end

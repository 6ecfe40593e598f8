# frozen_string_literal: true

module Ticketing
  # Runs the block of a program, and finds work that would go on after its lock is released.
  module Work # :nodoc:
    # Yields, and then calls +finish+ with whether the work has succeeded. It has, unless it has raised or its thread
    # was killed, so +break+ and +return+ are no failures. $! cannot tell, because it is unreliable in +at_exit+.
    def self.run(finish)
      killed_before = killed?
      yield
    rescue Exception # rubocop:disable Lint/RescueException -- it is raised again
      raised = true
      raise
    ensure
      finish.call(!raised && (killed_before || !killed?))
    end

    def self.killed?
      Thread.current.status == "aborting"
    end

    # Returns the result of a block, unless it stands for work that has not been done yet.
    def self.check_finished(key, result)
      case result
      when Enumerator::Lazy
        raise TypeError, "#{Ticketing.escape(key)}: the block returned a lazy enumerator, whose work would run " \
                         "after the lock is released: call to_a or each on it inside the block"
      when Enumerator
        # One that knows its size, such as rows.each_slice(2), has its data already. Another may have it too, as
        # text.each_line does, or may read it later, as File.foreach(path) does. So this is no error.
        unless result.size.is_a?(Integer)
          warn "ticketing: #{Ticketing.escape(key)}: the block returned an enumerator, which runs after the " \
               "lock is released: call to_a on it inside the block"
        end
      when Array
        kinds = [Thread, Fiber, *Ticketing.find_class(:Async, :Task)]
        workers = result.take_while do |item|
          kinds.any? { |kind| kind === item } # rubocop:disable Style/CaseEquality -- for a BasicObject
        end
        check_finished(key, workers.find(&:alive?))
      when Thread, Fiber, *Ticketing.find_class(:Async, :Task)
        # This is no error, because a program may start a thread on purpose that does not need the lock.
        if result.alive?
          warn "ticketing: #{Ticketing.escape(key)}: the block returned an unfinished #{result.class}, which " \
               "goes on without the lock: wait for it inside the block, or return nil if it needs no lock"
        end
      end
      result
    end
  end
  private_constant :Work
end

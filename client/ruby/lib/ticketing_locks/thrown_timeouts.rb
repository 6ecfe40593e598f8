# frozen_string_literal: true

module Ticketing
  # Notices that Timeout.timeout is ending a job. Before version 0.4 of its gem, which came with Ruby 3.3, it leaves its
  # block by +throw+, and an ensure clause cannot tell that from a +break+ or a +return+. The gem throws in
  # Timeout::Error#exception, and catches in Timeout::Error.catch. These hooks only watch the two methods.
  module ThrownTimeouts
    # Sets the mark of this fiber, and clears it again unless the method throws.
    module Throw
      def exception(*)
        earlier = ThrownTimeouts.under_way?
        ThrownTimeouts.mark(true)
        super.tap { ThrownTimeouts.mark(earlier) }
      end
    end

    # Takes the mark back when the throw has arrived. An ensure clause may use a timeout of its own during a throw.
    module Catch
      def catch(*)
        earlier = ThrownTimeouts.under_way?
        super.tap { ThrownTimeouts.mark(earlier) }
      end
    end

    # Runs a job. It may itself be the clean-up of another job that a timeout is ending, whose mark must last.
    def self.watch
      earlier = under_way?
      mark(false)
      add_hooks
      yield
    ensure
      mark(true) if earlier
    end

    def self.add_hooks
      error = Ticketing.find_class(:Timeout, :Error)
      return unless error.respond_to?(:catch)

      error.prepend(Throw)
      error.singleton_class.prepend(Catch)
    end

    def self.under_way? = Thread.current[:ticketing_thrown_timeout] == true

    def self.mark(under_way)
      Thread.current[:ticketing_thrown_timeout] = under_way
    end
  end
  private_constant :ThrownTimeouts
end

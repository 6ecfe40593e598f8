# frozen_string_literal: true

module Ticketing
  # Tells each Transport when the program forks.
  module Forks # :nodoc:
    def self.entered
      Transport.all.each(&:close_if_forked)
    end

    # Runs the block inside Transport#around_daemon of each of the transports.
    def self.around_daemon(transports, &block)
      transports.empty? ? yield : transports.first.around_daemon { around_daemon(transports.drop(1), &block) }
    end

    def _fork
      super.tap { |pid| Forks.entered if pid.zero? }
    end

    def daemon(*)
      before = Process.pid
      result = Forks.around_daemon(Transport.all) { super }
      Transport.all.each { |transport| transport.adopt(before) }
      result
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
  private_constant :Forks
end

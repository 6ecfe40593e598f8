# frozen_string_literal: true

module Ticketing
  module Native
    # Finds environment variables whose names are misspelled.
    module Variables
      PREFIX = "TICKETING_"
      ADDRS = "TICKETING_ADDRS"
      NODES = "TICKETING_NODES"
      # One environment can serve clients, commands and servers. auth/variables.go has the same list.
      KNOWN = %w[
        ADDRS TOKEN TOKEN_FILE NAME TRANSPORT TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY
        ADMIN_ADDRS LOCK_KEY LOCK_TOKEN LOCK_DEADLINE ADMIN_TOKEN ADMIN_TOKEN_FILE CLUSTER_SECRET CLUSTER_SECRET_FILE
        BOOTSTRAP BOOTSTRAP_FILE JOIN JOIN_FILE
        LISTEN ADVERTISE ADMIN_LISTEN COMPAT_LISTEN COMPAT_ADVERTISE COMPAT_FINGERPRINT LEGACY
        ALLOW_EMPTY_TOKEN ALLOW_PLAINTEXT ALLOW_ANONYMOUS_METRICS
        TLS_CERT TLS_KEY TLS_CLIENT_CA TLS_BINDING STATE_DIR ALLOW_VOLATILE_STATE_DIR TOKEN_FLOOR
        MAX_CONNECTIONS MAX_KEYS MAX_WAITERS MAX_WAITERS_PER_KEY MAX_IN_FLIGHT MAX_BUFFERED
        IDLE_TIMEOUT DRAIN_TIMEOUT LOG_LEVEL LOG_FORMAT
        NODES SEAT PEERS PEER_LISTEN PEER_ADVERTISE PEER_TLS_CERT PEER_TLS_KEY PEER_TLS_CA
        REJOIN AFTER_LOSS WHEN_EMPTY HEARTBEAT ELECTION_TIMEOUT LOG_MEMORY STOP_PATIENCE SLOW_LEADER
      ].map { |name| PREFIX + name }.freeze

      class << self
        # Returns the names that have the prefix, and that nothing reads.
        def unknown(environment)
          foreign(environment).select { |name| name.upcase.start_with?(PREFIX) }
        end

        # Returns the name that was meant to be TICKETING_ADDRS, if that variable is not set.
        def misspelled_addrs(environment)
          return unless Values.clean(environment.fetch(ADDRS, "")).empty?
          return NODES unless Values.clean(environment.fetch(NODES, "")).empty? # Clients do not read it.

          foreign(environment).find { |name| means_addrs?(name.upcase) }
        end

        private

        # Returns the variables with a value that neither Ticketing nor Kubernetes defines.
        def foreign(environment)
          services = environment.keys.grep(/_SERVICE_HOST\z/).map { |name| name.delete_suffix("_SERVICE_HOST") }
          services.select! { |service| environment["#{service}_PORT"]&.include?("://") }
          links = services.product(%w[SERVICE_HOST SERVICE_PORT PORT]).map { |service, kind| "#{service}_#{kind}_" }
          names = (environment.keys - KNOWN).reject { |name| "#{name}_".start_with?(*links) }
          names.reject { |name| Values.clean(environment[name]).empty? }.sort
        end

        def means_addrs?(name)
          return true if name.match?(/\A#{PREFIX}(?:ADDR|(?:HOST|SERVER|ENDPOINT|URL|NODE)S?\z)/o)

          (name.size - ADDRS.size).abs <= 2 && within?(name, ADDRS, 2)
        end

        # Returns whether so many edits make the texts equal. An edit inserts, deletes or replaces a letter, or swaps
        # two neighbours.
        def within?(one, other, edits)
          return true if one == other
          return within?(one[1..], other[1..], edits) if one[0] == other[0]
          return false if edits.zero?

          cuts = [[1, 0], [0, 1], [1, 1]]
          cuts << [2, 2] if one[0, 2] == other[0, 2].reverse
          cuts.any? { |left, right| within?(one[left..] || "", other[right..] || "", edits - 1) }
        end
      end
    end
  end
end

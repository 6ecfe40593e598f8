# frozen_string_literal: true

module Ticketing
  module Native
    # Finds environment variables whose names are misspelled.
    module Variables
      PREFIX = "TICKETING_"
      ADDRS = "TICKETING_ADDRS"
      OWN = %w[ADDRS TOKEN TOKEN_FILE NAME TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY]
            .map { |name| PREFIX + name }.freeze

      class << self
        # Returns the misspellings of our variables. Other names pass, because one environment can serve a server too.
        def unknown(environment)
          foreign(environment).select { |name| resembles_own?(name.upcase) }
        end

        # Returns the name that was meant to be TICKETING_ADDRS, if that variable is not set.
        def misspelled_addrs(environment)
          return unless Values.clean(environment.fetch(ADDRS, "")).empty?

          foreign(environment).find { |name| means_addrs?(name.upcase) }
        end

        private

        # Returns the variables with a value that neither this client nor Kubernetes defines.
        def foreign(environment)
          services = environment.keys.grep(/_SERVICE_HOST\z/).map { |name| name.delete_suffix("_SERVICE_HOST") }
          services.select! { |service| environment["#{service}_PORT"]&.include?("://") }
          links = services.product(%w[SERVICE_HOST SERVICE_PORT PORT]).map { |service, kind| "#{service}_#{kind}_" }
          names = (environment.keys - OWN).reject { |name| "#{name}_".start_with?(*links) }
          names.reject { |name| Values.clean(environment[name]).empty? }.sort
        end

        def resembles_own?(name)
          name.start_with?(PREFIX) && OWN.any? { |own| resembles?(name, own) }
        end

        def resembles?(name, own)
          # To begin with TICKETING_TOKEN is not enough, because the server has TICKETING_TOKEN_FLOOR.
          longer = name.start_with?(own) && own != "TICKETING_TOKEN"
          longer || own.start_with?(name) || within?(name, own, 2)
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

# frozen_string_literal: true

module Ticketing
  # Settings are environment variables. The client would ignore one with a wrong name.
  module Settings # :nodoc:
    OTHER_NAMES = %w[TOKEN_FILE NAME TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY].freeze
    # For each name, the words that are meant to be it.
    NAMES = {
      "ADDRS" => /\A(ADDR(ESS)?|HOST|SERVER|ENDPOINT|URL)E?S?\z/,
      "TOKEN" => /\A(TOKEN|SECRET|PASSWORD)\z/,
      **OTHER_NAMES.to_h { |name| [name, /\A#{name.delete('_')}\z/] }
    }.freeze
    SECRETS = %w[TICKETING_TOKEN TICKETING_TOKEN_FILE].freeze
    TLS = %w[TICKETING_TLS_CA TICKETING_TLS_CLIENT_CERT TICKETING_TLS_CLIENT_KEY TICKETING_TLS_INSECURE].freeze
    NAMESPACE = /(?:name_?space|prefix)\z/i
    NO_NAMESPACES = 'Ticketing has no namespaces. Put a prefix in the key, such as "staging/", or run a separate ' \
                    "server or cluster."

    # Raises for a name that was meant to be one of ours. Other variables, such as PATH, pass.
    def self.check(name, value)
      return if ENV[name] == value

      word = name.upcase.delete("^A-Z").delete_prefix("TICKETING")
      right, = NAMES.find { |_, pattern| pattern.match?(word) }
      return if right ? name == "TICKETING_#{right}" : name == name.upcase || name.end_with?("_proxy")

      refuse_namespace(name)
      advice = right ? "TICKETING_#{right}" : "a variable such as TICKETING_ADDRS or TICKETING_TOKEN"
      advice += ", or the keyword #{right.downcase}:" if right
      raise ArgumentError, "unknown setting #{name.inspect}: use #{advice}"
    end

    def self.refuse_namespace(name)
      raise ArgumentError, "unknown setting #{name.inspect}: #{NO_NAMESPACES}" if name.match?(NAMESPACE)
    end

    # Returns the +variables+ of Locks.new together with those that its +keywords+ stand for.
    def self.combine(variables, keywords)
      given = keywords.to_h { |word, value| ["TICKETING_#{word.upcase}", text_of(word, value)] }
      replaced = SECRETS.any? { |name| filled?(given[name]) } ? SECRETS : [] # One form of the secret unsets the other.
      settings = variables.merge(replaced.to_h { |name| [name, nil] }, given)
      has_secret = SECRETS.any? { |name| filled?(settings[name]) }
      (has_secret ? TLS : TLS + SECRETS).each { |name| refuse_empty(name, settings[name], variables[name]) }
      settings
    end

    # Returns the environment with the +settings+. As in Process.spawn, nil unsets a variable.
    def self.environment(settings)
      ENV.to_h.merge(settings).compact.to_h do |name, value|
        [name, String.try_convert(value) || raise(TypeError, "the setting #{name} is a String, not #{value.class}")]
      end
    end

    # The message of a TypeError does not show the value, which may be the secret.
    def self.text_of(keyword, value)
      wanted, text =
        case keyword
        when :addrs then ["a String or an Array of Strings", addresses(value)]
        when :token, :name then ["a String", String.try_convert(value)]
        when :tls_insecure then ["true or false", { true => "yes", false => "no" }[value]]
        else ["a String or a Pathname", value.respond_to?(:to_path) ? value.to_path : String.try_convert(value)]
        end
      text || raise(TypeError, "#{keyword}: is #{wanted}, not #{value.class}")
    end

    # An empty argument usually comes from a missing setting, and must not send the client to 127.0.0.1.
    def self.addresses(value)
      text = value.is_a?(Array) && value.all?(String) ? value.join(",") : String.try_convert(value)
      return text unless text && word_of(text).delete(%(,"')).empty?

      raise ArgumentError, "addrs: has no address: give host:port, or leave it out to use TICKETING_ADDRS"
    end

    # An empty text usually comes from a missing setting, and must not turn off TLS or the secret.
    def self.refuse_empty(name, text, overridden)
      return if text.nil? || filled?(text)
      return unless filled?(overridden) || filled?(ENV[name])

      raise ArgumentError, "an empty setting would turn off #{name}: give a value, or leave the setting out"
    end

    def self.filled?(text)
      !word_of(text.to_s).empty?
    end

    # Returns a value in lower case, without the blanks and quotes that files of variables leave around it.
    def self.word_of(text)
      word = text.dup.force_encoding(Encoding::UTF_8).scrub.delete(" \t\r\n\v\f\u00a0\u200b\ufeff").downcase
      word[/\A(["'])(.*)\1\z/, 2] || word
    end
    private_class_method :text_of, :addresses, :refuse_empty, :filled?, :word_of
  end
  private_constant :Settings
end

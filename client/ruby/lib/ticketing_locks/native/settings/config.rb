# frozen_string_literal: true

module Ticketing
  module Native
    # What the variables say about the servers.
    class Config
      TLS_FILES = %w[TICKETING_TLS_CA TICKETING_TLS_CLIENT_CERT TICKETING_TLS_CLIENT_KEY].freeze

      # +unknown+ has the names of the TICKETING_ variables that nothing reads.
      attr_reader :addresses, :unknown

      # Raises SettingError, which names the variable.
      def initialize(environment)
        variables = without_marks(environment)
        if (misspelled = Variables.misspelled_addrs(variables))
          raise SettingError, "#{Ticketing.escape(misspelled)} is set, and TICKETING_ADDRS is not: rename it to " \
                              "TICKETING_ADDRS"
        end

        @addresses = parse(variables, "TICKETING_ADDRS") { |text| parse_addresses(Values.clean(text)) }
        @default_address = Values.clean(variables.fetch("TICKETING_ADDRS", "")).empty?
        @name = parse(variables, "TICKETING_NAME") { |text| parse_name(Values.utf8(Values.trim(text))) }
        read_secret(variables)
        read_tls(variables)
        @unknown = Variables.unknown(variables)
      end

      def default_address? = @default_address

      # Returns the secret for a new connection. Its file is read again.
      def secret = @secret || @secret_file.latest

      # Returns OpenSSL's context for a new connection, or nil without TLS. Its files are read again.
      def tls_context = @tls_files&.latest

      # Returns what operators see as the holder, which is program@host[pid] by default.
      def name
        return @name unless @name.empty?

        pid = "[#{Process.pid}]"
        program = File.basename($PROGRAM_NAME.b[/\A[^\0]*\.rb\z|[^ \0]*/]) # Puma and others write a title there.
        program = "ruby" if ["", "-", "-e"].include?(program)
        text = Values.utf8("#{program}@#{Socket.gethostname.b}").scrub("").gsub(/\p{Cc}/, "")
        text.byteslice(0, Handshake::MAX_NAME_BYTES - pid.size).scrub("") + pid
      end

      def inspect = "#<#{self.class} #{addresses.join(',')}>"

      private

      # The first line of a file from Notepad begins with a byte order mark. A name without one has precedence.
      def without_marks(environment)
        variables = environment.to_h { |name, text| [name.b, text.b] }
        variables.transform_keys { |name| Values.trim(name) }.to_h { |name, text| [name, variables.fetch(name, text)] }
      end

      def parse(variables, name)
        SettingError.about(name) { yield variables.fetch(name, "") }
      end

      def parse_addresses(text)
        Address.parse_list(text.empty? ? "127.0.0.1" : text)
      end

      def parse_name(name)
        return name if name.valid_encoding? && !name.match?(/\p{Cc}/) && name.bytesize <= Handshake::MAX_NAME_BYTES

        raise SettingError, "use at most #{Handshake::MAX_NAME_BYTES} bytes of UTF-8 without control characters"
      end

      def read_secret(variables)
        in_variable = !Values.trim(variables.fetch("TICKETING_TOKEN", "")).empty?
        path = parse(variables, "TICKETING_TOKEN_FILE") { |text| Values.path(text) }
        if !path.empty?
          raise SettingError, "TICKETING_TOKEN and TICKETING_TOKEN_FILE: both are set; unset one of them" if in_variable

          paths = { "TICKETING_TOKEN_FILE" => path }
          @secret_file = Files.new(paths, Secret::MAX_FILE_BYTES) { |contents| Secret.of_file(contents.values.first) }
        elsif in_variable || variables.fetch("TICKETING_TOKEN_FILE", "").empty?
          @secret = parse(variables, "TICKETING_TOKEN") { |text| Secret.of_variable(text) }
        else
          raise SettingError, "TICKETING_TOKEN_FILE: it is blank; fill it in, or unset it"
        end
      end

      def read_tls(variables)
        insecure = parse(variables, "TICKETING_TLS_INSECURE") do |text|
          !Values.clean(text).empty? && Values.boolean(text)
        end
        paths = TLS_FILES.to_h { |name| [name, parse(variables, name) { |text| Values.path(text) }] }
        paths.reject! { |_, path| path.empty? }
        pair = TLS_FILES.drop(1)
        raise SettingError, "#{pair.join(' and ')} are needed together; set both or neither" if (paths.keys & pair).one?
        return if paths.empty? && !insecure

        @tls_files = Files.new(paths, TlsContext::MAX_FILE_BYTES) do |contents|
          authorities, certificates, keys = contents.values_at(*TLS_FILES)
          TlsContext.build(authorities: authorities, certificates: certificates, keys: keys, insecure: insecure)
        end
      end
    end
  end
end

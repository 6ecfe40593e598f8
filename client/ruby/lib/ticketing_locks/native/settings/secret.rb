# frozen_string_literal: true

module Ticketing
  module Native
    # The secret of a variable or a file. Of several secrets, a client uses the first.
    class Secret
      MAX_FILE_BYTES = 64 << 10
      QUOTES = "\"'\u2018\u2019\u201c\u201d".chars.map(&:b).freeze

      # The bytes of the secret, without the white space around it.
      attr_reader :clean

      class << self
        def of_variable(text)
          return new("") if text.empty?
          # A blank value is more often a template that has failed than a wish to go without a secret.
          raise SettingError, "it is blank; fill it in, or unset it" if Values.trim(text).empty?

          entries = text.b.split(",", -1).map { |entry| new(Values.trim(entry)) }
          entries.pop if entries.size > 1 && entries.last.clean.empty?
          if entries.any? { |entry| entry.clean.empty? }
            raise SettingError, "one of its secrets is empty; remove it, or fill it in"
          end

          refuse_nul(text.b)
          entries.first
        end

        def of_file(content)
          text = content.gsub("\r\n", "\n").delete_suffix("\n")
          refuse_nul(text)
          lines = filled_lines(text)
          raise SettingError, "0 lines that are not blank; write one secret per line" if lines.empty?
          # A secret may begin with "#" if it stands alone. Words above a blank line are a template without its secret.
          return lines.first if lines.one? && !(text.include?("\n") && lines.first.clean.match?(/[ \t]/))

          lines.find { |line| !line.clean.start_with?("#") } ||
            raise(SettingError, "it has only comments, which begin with #; write one secret per line")
        end

        private

        def filled_lines(text)
          line_end = Values.utf8(text).valid_encoding? ? /[\r\n]/ : "\n" # Among random bytes, a CR ends no line.
          lines = text.split(line_end).map { |line| Values.trim(line) }
          lines.reject(&:empty?).map { |line| new(line) }
        end

        # HMAC pads its key with NULs, so such a secret could equal a shorter one, or the empty one.
        def refuse_nul(text)
          return unless text.include?("\0")

          raise SettingError, "a secret has a NUL byte; save it as UTF-8 text, or make a new one with " \
                              "`ticketing gen-token`"
        end
      end

      def initialize(clean)
        @clean = clean
      end

      # Says what to look at after a server has refused the secret.
      def advice
        if clean.empty?
          "set TICKETING_TOKEN or TICKETING_TOKEN_FILE"
        elsif clean.start_with?(*QUOTES) && clean.end_with?(*QUOTES)
          "this client's secret has quotes around it, which count as a part of it"
        elsif clean.match?(/\A(?:export )?TICKETING_|[\r\n]|\A# | #/)
          "this client's secret has a variable's name, a line break or a comment, which counts as a part of it"
        else
          "ask the operator whether it was changed or revoked, or " \
            "compare it with the server's, where quotes count as a part of it"
        end
      end

      def inspect = "#<secret>"
    end
  end
end

# frozen_string_literal: true

module Ticketing
  # The limits of a request, in bytes and seconds.
  module Limits
    MAX_KEY_BYTES = 128
    PLAIN_KEY = /\A[!-~]{1,#{MAX_KEY_BYTES}}\z/
    MAX_WAIT = 3600
    MIN_LEASE = 1
    MIN_LEAD_LEASE = 3
    MAX_LEASE = 250
    MIN_LIMIT = 0.001
    MAX_LIMIT = 366 * 24 * 3600
    LONG_WORK_ADVICE = "For longer work use `lead`"

    class << self
      # Raises Invalid if a server would refuse the request.
      def check(request)
        return if plain_lock?(request)

        check_key(request.key, MAX_KEY_BYTES)
        check_wait(request.wait, request.leads)
        check_lease(request.lease, request.leads)
        return if request.limit.nil? || within?(request.limit, MIN_LIMIT, MAX_LIMIT)

        raise Invalid, "a limit of #{request.limit}: want #{MIN_LIMIT} seconds to 366 days, or nil for no limit"
      end

      # The bytes of a key count, whatever the encoding of its String says.
      def check_key(key, longest)
        text = key.encoding == Encoding::UTF_8 ? key : key.dup.force_encoding(Encoding::UTF_8)
        return if text.bytesize <= longest && text.valid_encoding? && text.match?(/\A[^\x00-\x20\x7f]+\z/)

        raise Invalid, %(the key "#{Ticketing.escape(text[0, 40])}": want 1 to #{longest} bytes of UTF-8, ) \
                       "without spaces or control characters"
      end

      # Unlike Comparable#between?, this takes NaN.
      def within?(number, least, most)
        number >= least && number <= most
      end

      private

      # Is a quick test for the usual request, a lock on a key in ASCII.
      def plain_lock?(request)
        wait = request.wait
        lease = request.lease
        !request.leads && wait >= 0.0 && wait <= MAX_WAIT && lease >= MIN_LEASE && lease <= MAX_LEASE &&
          request.key.ascii_only? && PLAIN_KEY.match?(request.key)
      end

      def check_wait(wait, leads)
        return if within?(wait, 0, MAX_WAIT) || (leads && wait == Float::INFINITY)

        raise Invalid, "a wait of #{wait}: want 0 to #{MAX_WAIT} seconds#{', or :forever' if leads}"
      end

      def check_lease(lease, leads)
        shortest = leads ? MIN_LEAD_LEASE : MIN_LEASE
        return if within?(lease, shortest, MAX_LEASE)

        advice = ". #{LONG_WORK_ADVICE}" if !leads && lease > MAX_LEASE
        raise Invalid, "a lease of #{lease}: want #{shortest} to #{MAX_LEASE} seconds#{advice}"
      end
    end
  end
  private_constant :Limits
end

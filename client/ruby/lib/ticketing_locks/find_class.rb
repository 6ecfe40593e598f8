# frozen_string_literal: true

# How the client looks for optional libraries, such as Async.
module Ticketing
  # Returns a class of another library, or nil if the program does not have it. <tt>defined?(A::B)</tt> would not do,
  # because it discards an exception that another thread or a signal raises at that moment.
  def self.find_class(library, name) # :nodoc:
    owner = Object.const_get(library) if Object.const_defined?(library)
    owner.const_get(name, false) if owner.is_a?(Module) && owner.const_defined?(name, false)
  end
end

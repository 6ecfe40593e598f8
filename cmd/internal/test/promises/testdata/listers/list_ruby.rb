# frozen_string_literal: true

# Prints what a program can reach in the Ruby client, which is on the load path.
require "ticketing_locks"
require "ticketing_locks/testing" if File.exist?("lib/ticketing_locks/testing.rb")

# The client marks with :nodoc: what is public only for its own classes.
def documented?(source_location)
  file, line = source_location
  file.to_s.start_with?(Dir.pwd) && !File.readlines(file)[line - 1].include?(":nodoc:")
end

# Prints each way to call a method, so that a new optional parameter only adds lines.
def print_calls(name, method)
  return unless documented?(method.source_location)

  kinds = method.parameters.map(&:first)
  required = kinds.count(:req)
  required_keywords = method.parameters.filter_map { |kind, keyword| " and #{keyword}:" if kind == :keyreq }.join
  (required..required + kinds.count(:opt)).each do |count|
    puts "#{name} can be called with #{count} arguments#{required_keywords}"
  end
  method.parameters.each do |kind, keyword|
    puts "#{name} takes the keyword #{keyword}" if %i[key keyreq].include?(kind)
  end
end

def print_module(mod)
  mod.singleton_methods.each { |name| print_calls("#{mod}.#{name}", mod.method(name)) }
  mod.public_instance_methods.each { |name| print_calls("#{mod}##{name}", mod.instance_method(name)) }
  if mod.is_a?(Class)
    print_calls("#{mod}.new", mod.instance_method(:initialize))
    (mod.ancestors - Object.ancestors - [mod]).each { |ancestor| puts "#{mod} is a #{ancestor}" }
  end
  mod.constants(false).each do |name|
    next unless documented?(mod.const_source_location(name))

    puts "#{mod}::#{name}"
    value = mod.const_get(name)
    print_module(value) if value.is_a?(Module)
  end
end

print_module(Ticketing)

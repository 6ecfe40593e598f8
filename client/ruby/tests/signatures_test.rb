# frozen_string_literal: true

require_relative "rig"

# Compares the RBS signatures with the code. No static checker is at hand, so one test compares the methods and their
# parameters, and the other checks the types of all arguments and results while a program runs.
class SignaturesTest < Case
  PROGRAM = proc do
    locks.lock(key, wait: PATIENCE, lease: 50) { assert held? }
    5.times { locks.lock(key.to_sym).tap { |lock| lock.on_end { nil } }.release }
    locks.lead(key, wait: :forever, limit: 60) { |lead| lead.leave_to_lease if lead.left.positive? }
    locks.once("#{key}-job", round: 60, no_overlap: true) { |run| run.on_end { nil } if run.left.positive? }
    assert_raises(Ticketing::Busy) { new_locks(addrs: @stopped.address).lock(key, wait: 0.2) }
    memory = Ticketing::MemoryLocks.new
    memory.end_lease(memory.lead(key).key)
    [locks, memory].each(&:close)
  end

  def setup
    skip "no gem rbs" if Gem.find_files("rbs.rb").empty?
    verbose = $VERBOSE
    $VERBOSE = nil
    require "rbs"
    require "rbs/test"
    $VERBOSE = verbose
  end

  def test_each_method_has_a_signature_with_its_parameters
    missing = methods_of(Ticketing).reject do |owner, method|
      signature = signature_of(owner, method.name)
      next false unless signature

      signature.method_types.all? { |type| shape_of_type(type.type) == shape_of_method(method) }
    end
    assert_empty(missing.map { |owner, method| "#{owner} #{method.name}" })
  end

  def test_each_signature_has_a_method
    stale = modules_of(Ticketing).flat_map { |owner| [owner, owner.singleton_class] }.flat_map do |owner|
      declared = definition_of(owner)&.methods&.select { |_, method| method.defined_in == type_name(owner) } || {}
      absent = declared.keys.reject { |name| owner.method_defined?(name) || owner.private_method_defined?(name) }
      absent.map { |name| "#{owner} #{name}" }
    end
    assert_empty stale
  end

  def test_types_at_run_time
    kill(@stopped = start_server)
    faults = []
    calls = 0
    trace = TracePoint.new(:call, :return) do |point|
      signature = signature_of(point.defined_class, point.method_id) if point.path.start_with?("#{CLIENT}/lib")
      next unless signature

      calls += 1
      faults << "#{point.defined_class} #{point.method_id} #{point.event}" unless fits?(signature, point)
    end
    methods_of(Ticketing).each { |owner, method| signature_of(owner, method.name) } # A trace should not build these.
    trace.enable
    begin
      instance_eval(&PROGRAM)
    ensure
      trace.disable
    end
    assert_operator calls, :>, 1000
    assert_empty faults.uniq
  end

  private

  def builder
    @builder ||= begin
      loader = RBS::EnvironmentLoader.new
      %w[openssl socket].each { |library| loader.add(library: library, version: nil) }
      loader.add(path: Pathname("#{CLIENT}/sig"))
      RBS::DefinitionBuilder.new(env: RBS::Environment.from_loader(loader).resolve_type_names)
    end
  end

  def modules_of(owner)
    ObjectSpace.each_object(Module).select { |found| !found.singleton_class? && found.name&.start_with?(owner.name) }
  end

  def methods_of(namespace)
    modules_of(namespace).flat_map { |owner| [owner, owner.singleton_class] }.flat_map do |owner|
      names = owner.instance_methods(false) + owner.private_instance_methods(false)
      names.map { |name| [owner, owner.instance_method(name)] }.select { |_, method| method.source_location }
    end
  end

  def type_name(owner)
    *path, name = owner.inspect[/Ticketing[\w:]*/].split("::").map(&:to_sym)
    RBS::TypeName.new(namespace: RBS::Namespace.new(path: path, absolute: true), name: name)
  end

  def definition_of(owner)
    name = type_name(owner)
    return unless builder.env.class_decls.key?(name)

    owner.singleton_class? ? builder.build_singleton(name) : builder.build_instance(name)
  end

  def signature_of(owner, name)
    @signatures ||= {}
    @signatures.fetch([owner, name]) do
      signature = definition_of(owner)&.methods&.[](name)
      @signatures[[owner, name]] = (signature if signature&.defined_in.to_s.start_with?("::Ticketing"))
    end
  end

  def shape_of_type(type)
    [type.required_positionals.size, type.optional_positionals.size, type.required_keywords.keys.sort,
     type.optional_keywords.keys.sort]
  end

  def shape_of_method(method)
    names = ->(kind) { method.parameters.select { |found, _| found == kind }.map(&:last) }
    [names[:req].size, names[:opt].size, names[:keyreq].compact.sort, names[:key].sort]
  end

  # An exception also leaves a method with nil, so a result of nil is not judged.
  def fits?(signature, point)
    signature.method_types.map(&:type).any? do |type|
      next point.return_value.nil? || value?(point.return_value, type.return_type) if point.event == :return

      positionals = type.required_positionals + type.optional_positionals
      keywords = type.required_keywords.merge(type.optional_keywords)
      point.parameters.each_with_index.all? do |(kind, name), index|
        parameter = %i[req opt].include?(kind) ? positionals[index] : keywords[name]
        parameter.nil? || value?(point.binding.local_variable_get(name), parameter.type)
      end
    end
  end

  def value?(value, type)
    @check ||= RBS::Test::TypeCheck.new(self_class: Object, builder: builder, sample_size: 10, unchecked_classes: [])
    @check.value(value, type)
  end
end

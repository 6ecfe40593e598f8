# frozen_string_literal: true

Gem::Specification.new do |gem|
  gem.name = "ticketing_locks"
  gem.version = "0.17.0.dev"
  gem.summary = "Locks that one program at a time can hold, on any machine, from Ticketing servers"
  gem.authors = ["The Ticketing authors"]
  gem.license = "Apache-2.0"
  gem.files = Dir["lib/**/*.rb", "sig/*.rbs", base: __dir__] + ["README.md", "LICENSE"]
  gem.required_ruby_version = ">= 3.0"
end

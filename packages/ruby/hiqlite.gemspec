Gem::Specification.new do |gem|
  gem.name = 'hiqlite'
  gem.version = '0.6.0'
  gem.summary = 'SQLite, replicated: every process is a node'
  gem.authors = ['The authors of libhiqlite']
  gem.files = Dir['lib/**/*', 'bin/*', 'licenses/*', 'LICENSE', 'README.md']
  gem.bindir = 'exe' # RubyGems can start only a Ruby script
  gem.executables = ['hiqlite']
  gem.platform = "#{ENV.fetch('HQL_PROCESSOR')}-linux" # scripts/packages says it
  gem.required_ruby_version = '>= 2.7'
  gem.add_dependency 'sqlite3', '>= 1.4'
end

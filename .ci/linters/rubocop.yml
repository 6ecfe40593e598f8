AllCops:
  TargetRubyVersion: 3.0
  NewCops: disable
  SuggestExtensions: false

# The client's files use double quotes.
Style/StringLiterals:
  EnforcedStyle: double_quotes

# Review judges the size of a method.
Metrics:
  Enabled: false

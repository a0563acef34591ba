# calls.rb - makes the calls of a plan with Ruby's Net::HTTP. See ../clients.py.
require "net/http"

connections = {}
File.foreach(ARGV[0], chomp: true) do |line|
  method, url, token, framing, file = line.split("\t")
  uri = URI(url)
  request = Net::HTTP.const_get(method.capitalize).new(uri, "Authorization" => "Bearer #{token}")
  request.body = File.binread(file) if framing == "whole"
  if framing == "stream"
    request["Transfer-Encoding"] = "chunked"
    request.body_stream = File.open(file)
  end
  connection = connections[[uri.scheme, uri.port]] ||=
    Net::HTTP.start(uri.host, uri.port, use_ssl: uri.scheme == "https")
  response = connection.request(request)
  puts "#{response.code} #{response.body.strip}"
end

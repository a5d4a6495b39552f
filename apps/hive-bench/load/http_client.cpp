#include "apps/hive-bench/load/http_client.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <stdexcept>
#include <utility>

namespace hive::bench {

http_client::http_client(std::uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (socket_ < 0 || ::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    throw std::runtime_error("cannot connect to the HTTP API");
  const int on = 1;
  ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

http_client::~http_client() {
  if (socket_ >= 0) ::close(socket_);
}

void http_client::send(const std::string& text) const {
  for (std::size_t sent = 0; sent < text.size();) {
    const auto count = ::send(socket_, text.data() + sent, text.size() - sent, MSG_NOSIGNAL);
    if (count <= 0) throw std::runtime_error("the HTTP API closed the connection");
    sent += static_cast<std::size_t>(count);
  }
}

void http_client::receive_more() {
  std::array<char, 16'384> part{};
  const auto count = ::recv(socket_, part.data(), part.size(), 0);
  if (count <= 0) throw std::runtime_error("the HTTP API closed the connection");
  received_.append(part.data(), static_cast<std::size_t>(count));
}

std::string http_client::receive_head() {
  std::size_t end = 0;
  while ((end = received_.find("\r\n\r\n")) == std::string::npos) receive_more();
  std::string head = received_.substr(0, end + 2);
  received_.erase(0, end + 4);
  if (head.compare(0, 10, "HTTP/1.1 2") != 0) throw std::runtime_error("the HTTP API rejected a request: " + head);
  return head;
}

std::string http_client::ask(const std::string& method, const std::string& path, const std::string& body) {
  return ask_at(method, "/api/v1" + path, body);
}

std::string http_client::ask_at(const std::string& method, const std::string& target, const std::string& body) {
  send(method + " " + target + " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: " +
       std::to_string(body.size()) + "\r\n\r\n" + body);
  const std::string head = receive_head();
  const std::string name = "Content-Length: ";
  const auto at = head.find(name);
  if (at == std::string::npos) throw std::runtime_error("the HTTP response has no Content-Length");
  const std::size_t length = std::strtoul(head.c_str() + at + name.size(), nullptr, 10);
  while (received_.size() < length) receive_more();
  std::string answer = received_.substr(0, length);
  received_.erase(0, length);
  return answer;
}

void http_client::open_stream(const std::string& path) {
  send("GET /api/v1" + path + " HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n");
  receive_head();
}

std::string http_client::read_stream() {
  if (received_.empty()) receive_more();
  return std::exchange(received_, {});
}

}  // namespace hive::bench

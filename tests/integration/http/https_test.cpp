// The HTTP API of a node with TLS, by curl as anybody would use it.
#include <catch2/catch.hpp>
#include <csignal>
#include <fstream>

#include "tests/http_connection.hpp"
#include "tests/integration/support/network_spaces.hpp"
#include "tests/skip.hpp"
#include "tests/wire/gate/raw_peer.hpp"
#include "wire/gate/streams/authority.hpp"

using namespace hive;
using namespace hive::test;
using gate::test::raw_peer;

namespace {

const std::string status_path = "/api/v1/status";

std::string text_of(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

/// How curl calls the API: with this authority, and the certificate `who` if that is not empty.
std::vector<std::string> curl(const certificates& issued, const std::string& who) {
  const auto files = issued.files(who);
  std::vector<std::string> command{"curl", "-sS", "--max-time", "30", "--cacert", files.authority};
  if (!who.empty()) command.insert(command.end(), {"--cert", files.certificate, "--key", files.key});
  return command;
}

/// The answer behind its headers.
std::string ask(const secure_node& node, const std::string& who, std::vector<std::string> more = {}) {
  auto command = curl(node.issued, who);
  command.insert(command.end(), {"-i", "https://127.0.0.1:" + std::to_string(node.server.http_port()) + status_path});
  command.insert(command.end(), more.begin(), more.end());
  return run(command).output;
}

bool has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

}  // namespace

TEST_CASE("a node with TLS serves its HTTP API over https, and says so") {
  secure_node node;
  CHECK(has(text_of((node.server.data_folder() / "ports.json").string()), "\"https\":"));
  CHECK(has(node.server.hived().output(), " https=127.0.0.1:"));
  CHECK(has(ask(node, "admin"), "\"role\":\"standalone\""));
  auto create = curl(node.issued, "w1");  // a worker may not
  create.insert(create.end(), {"-i", "https://127.0.0.1:" + std::to_string(node.server.http_port()) + "/api/v1/tasks",
                               "-d", R"({"type": "t"})"});
  CHECK(has(run(create).output, " 403"));
  // Of this machine's users the node knows its own without a certificate.
  CHECK(has(ask(node, ""), "\"role\":\"standalone\""));
  CHECK(has(ask(node, "admin", {"-H", "Origin: https://evil.example"}), " 403"));
  CHECK(
      has(ask(node, "admin", {"-H", "Origin: https://127.0.0.1:" + std::to_string(node.server.http_port())}), " 200"));
}

TEST_CASE("who speaks plain HTTP to the https port is told so") {
  secure_node node;
  const auto answer = http_get(node.server.http_port(), status_path);
  CHECK(answer.status == 400);
  CHECK(has(answer.body, "https://"));
  CHECK(node.wait_logged("refused http", "reason=plain_client"));
}

TEST_CASE("a certificate that does not hold is refused in words") {
  secure_node node;
  const certificates other;  // another authority for a cluster of the same name
  other.tls({"issue", "client", "mallory"});
  const auto mallory = other.files("mallory");
  const auto strange = ask(node, "", {"--cert", mallory.certificate, "--key", mallory.key});
  INFO(strange);
  CHECK(has(strange, " 401"));
  CHECK(has(strange, "your certificate was rejected: "));
  CHECK(node.wait_logged("reason=bad_certificate", "mallory"));

  const auto authority = node.issued.files("authority");
  auto over = gate::valid_for_days(1);
  over.from_unix_s -= 1'000'000;
  over.until_unix_s = over.from_unix_s + 1'000;
  const auto expired = gate::issue_certificate({text_of(authority.certificate), text_of(authority.key)},
                                               {"erin", gate::role::client, {}, over});
  REQUIRE(expired);
  const auto erin = node.issued.files("erin");
  std::ofstream(erin.certificate) << expired->certificate;
  std::ofstream(erin.key) << expired->key;
  const auto late = ask(node, "erin");
  CHECK(has(late, " 401"));
  CHECK(has(late, "certificate has expired"));
}

TEST_CASE("the HTTP API uses a renewed certificate") {
  secure_node node;
  const std::vector<std::string> show{"-o", "/dev/null", "-w", "%{certs}"};
  const auto before = ask(node, "admin", show);
  REQUIRE(has(before, "BEGIN CERTIFICATE"));
  node.issued.tls({"rotate"});
  node.server.hived().signal(SIGHUP);
  REQUIRE(node.wait_logged("new connections use the certificate", "node n1 of demo"));
  const auto after = ask(node, "admin", show);
  CHECK(has(after, "BEGIN CERTIFICATE"));
  CHECK(after != before);
}

TEST_CASE("who does not finish the TLS handshake is closed after node.handshake_ms") {
  secure_node node({"--set", "node.handshake_ms=2000"});
  http_connection silent(node.server.http_port());
  http_connection stuck(node.server.http_port());
  REQUIRE(stuck.send(std::string("\x16\x03\x01\x02\x00\x01", 6)));
  CHECK(silent.is_ended());
  CHECK(stuck.is_ended());
  CHECK(node.wait_logged("refused http", "reason=handshake_timeout"));
  CHECK(eventually([&] { return has(ask(node, "admin"), " 200"); }));  // the limit also closes a client that is slow
}

TEST_CASE("what comes in many pieces over TLS, and leaves in many, is whole") {
  const secure_node node;
  const auto body = node.server.folder() / "body.json";
  const std::string payload(6'000'000, 'x');
  std::ofstream(body) << R"({"type": "t", "payload": ")" << payload << "\"}";
  const std::string tasks = "https://127.0.0.1:" + std::to_string(node.server.http_port()) + "/api/v1/tasks";
  auto create = curl(node.issued, "admin");
  create.insert(create.end(), {tasks, "--data-binary", "@" + body.string()});
  const auto refused = run(create).output;  // longer than tasks.payload_bytes_max, which is told when all is read
  INFO(refused.substr(0, 500));
  CHECK(has(refused, "\"code\":\"invalid_argument\""));
  std::ofstream(body) << R"({"type": "t", "payload": ")" << payload.substr(0, 1'000'000) << "\"}";
  const auto made = run(create).output;
  const auto id = made.substr(made.find("task-"), 18);
  auto read = curl(node.issued, "admin");
  read.push_back(tasks + "/" + id + "/payload");
  CHECK(run(read).output.size() == 1'000'002);
}

TEST_CASE("from another machine the API wants a certificate or a token") {
  const last_will will;
  const network_spaces spaces(1, will);
  if (!spaces.is_usable()) {
    report_skipped("network namespaces are not permitted here");
    return;
  }
  const std::string here = spaces.host(253);
  const certificates issued;
  issued.tls({"issue", "node", "n1", "--host", here});
  issued.tls({"issue", "operator", "me"});
  auto settings = issued.node_settings("n1");
  settings.insert(settings.end(), {"--http-listen", "0.0.0.0:0", "--trust-loopback"});
  const node server(settings);
  const auto from_there = [&](const std::string& who, std::vector<std::string> more = {}) {
    auto command = spaces.prefix(0);
    const auto call = curl(issued, who);
    command.insert(command.end(), call.begin(), call.end());
    command.insert(command.end(), {"-i", "https://" + here + ":" + std::to_string(server.http_port()) + status_path});
    command.insert(command.end(), more.begin(), more.end());
    return run(command).output;
  };
  const auto stranger = from_there("");
  INFO(stranger);
  CHECK(has(stranger, " 401"));
  CHECK(has(stranger, "hivectl tls issue"));
  // Not even from the port at which the node itself listens here.
  CHECK(has(from_there("", {"--local-port", std::to_string(server.http_port())}), " 401"));
  CHECK(has(from_there("me"), "\"role\":\"standalone\""));
  std::string token = text_of((server.data_folder() / "token").string());
  token.pop_back();
  CHECK(has(from_there("", {"-H", "Authorization: Bearer " + token}), " 200"));
  CHECK(has(from_there("", {"-H", "Authorization: Bearer x" + token}), " 401"));
  // Nobody's body is waited for.
  CHECK(has(from_there("", {"-H", "Expect: 100-continue", "-H", "Content-Length: 60000000", "-d", "{"}), " 401"));
}

TEST_CASE("without TLS the HTTP API does not leave this machine, and hived says what to do") {
  const temporary_folder folder;
  const auto beyond = run({program("hived"), "--data-dir", (folder.path() / "data").string(), "--listen", "127.0.0.1:0",
                           "--http-listen", "0.0.0.0:0"});
  INFO(beyond.output);
  CHECK(beyond.status == exit_status(errc::invalid_argument));
  CHECK(has(beyond.output, "http.listen"));
  CHECK(has(beyond.output, "hivectl tls init"));
}

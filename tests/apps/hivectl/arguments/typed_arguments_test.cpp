// Options and files as people type and save them.
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "apps/executor/process_payload.hpp"
#include "apps/executor/secrets.hpp"
#include "apps/hivectl/arguments/item_arguments.hpp"
#include "apps/hivectl/arguments/limit_arguments.hpp"
#include "apps/hivectl/arguments/payload_argument.hpp"
#include "apps/hivectl/arguments/plan_arguments.hpp"
#include "config/settings_loader.hpp"
#include "plan_files/plan_files.hpp"
#include "wire/gate/access/greeting.hpp"

namespace hive::hivectl {
namespace {

/// A temporary file that only its owner can read.
class saved_file {
 public:
  explicit saved_file(const std::string& bytes)
      : path_((std::filesystem::temp_directory_path() / "hive-file-XXXXXX").string()) {
    const int file = ::mkstemp(path_.data());
    REQUIRE(file >= 0);
    ::close(file);
    std::ofstream{path_, std::ios::binary} << bytes;
  }
  saved_file(const saved_file&) = delete;
  saved_file& operator=(const saved_file&) = delete;
  ~saved_file() { ::unlink(path_.c_str()); }

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

/// An ASCII text as it is, with a byte order mark, and as UTF-16.
std::vector<std::string> encodings_of(const std::string& text) {
  std::string wide = "\xFF\xFE";
  for (const char letter : text) wide += std::string{letter, '\0'};
  return {text, "\xEF\xBB\xBF" + text, wide};
}

std::string items_in(const std::string& bytes, std::string item_options::*option) {
  const saved_file file{bytes};
  item_options options;
  options.*option = file.path();
  v1::TaskSpec spec;
  const auto set = set_items(options, spec);
  return set ? spec.fan_out().items() : set.failure().message;
}

}  // namespace

TEST_CASE("the option --each-line takes any line end and encoding, and skips blank lines") {
  const std::string text = GENERATE("a.txt\nb c\n", "\r\na.txt\r\n \t\r\nb c\r\n\r\n", "a.txt\rb c");
  for (const std::string& bytes : encodings_of(text))
    CHECK(items_in(bytes, &item_options::lines) == R"(["a.txt","b c"])");
  CHECK_THAT(items_in("a\r\n\r\ncaf\xE9\r\n", &item_options::lines), Catch::StartsWith("line 3 is not valid UTF-8"));
  CHECK_THAT(items_in("\n\n", &item_options::lines), Catch::StartsWith("has no items"));
}

TEST_CASE("the option --from-json takes a list or JSON Lines, and changes no value") {
  const std::string text = GENERATE("[12345678901234567890123,\n {\"b\": 1.10, \"a\": 1, \"a\": 2}]\n",
                                    "12345678901234567890123\r\n\r\n{\"b\": 1.10, \"a\": 1, \"a\": 2}\r\n");
  for (const std::string& bytes : encodings_of(text))
    CHECK(items_in(bytes, &item_options::json_list) == R"([12345678901234567890123,{"b":1.10,"a":1,"a":2}])");
}

TEST_CASE("the option --from-json names the line of a mistake") {
  CHECK(items_in("[1]\n[2]\n", &item_options::json_list) == "[[1],[2]]");
  CHECK_THAT(items_in("1\n2\n{oops}\n", &item_options::json_list), Catch::Contains("line 3"));
  CHECK_THAT(items_in("1\n2, 3\n", &item_options::json_list), Catch::Contains("line 2"));
  CHECK_THAT(items_in("{\n \"items\": [1]\n}\n", &item_options::json_list), Catch::StartsWith("must hold a JSON list"));
}

TEST_CASE("plan, secret, token and payload files may have a byte order mark or be UTF-16") {
  const std::size_t encoding = GENERATE(0U, 1U, 2U);
  CHECK(plan_files::read_plan_file(saved_file{encodings_of("steps:\r\n- name: a\r\n")[encoding]}.path())->name(0) ==
        "a");
  CHECK(decode_json_payload(encodings_of("[1]")[encoding], {}) == "[1]");
  CHECK(decode_json_payload(encodings_of("[1]")[encoding], "text/plain") == encodings_of("[1]")[encoding]);
  const saved_file secret{encodings_of("0123abcd\r\n\r\n")[encoding]};
  const std::filesystem::path path = secret.path();
  CHECK(executor::resolve_secrets({{"A", "file:" + path.filename().string()}}, path.parent_path())->at(0).second ==
        "0123abcd");
  CHECK(gate::read_token_file(path).value() == "0123abcd");
}

TEST_CASE("a configuration file may have a byte order mark, be UTF-16, or end its lines with CR") {
  for (const std::string& bytes : encodings_of("[workers]\rgrace_ms = 3000\r")) {
    config::node_config node;
    std::vector<config::setting> settings = config::settings_of(node);
    REQUIRE(config::read_file(saved_file{bytes}.path(), settings, {}));
    CHECK(node.workers.grace_ms == 3000);
  }
}

TEST_CASE("a parameter keeps the spelling of its number, and takes True") {
  auto plan =
      plan_files::read_plan("params: {release: 1.10, b: false, id: 0, phone: +1, n: +2}\nsteps: [{name: a}]", "p.yaml");
  REQUIRE(
      set_parameters({"release=2.20", "b=True", "id=12345678901234567890123", "phone=+4912345", "n=2"}, plan->head()));
  CHECK(plan->head().arguments() == R"({"b":true,"id":12345678901234567890123,"n":2,"phone":4912345,"release":2.20})");
  REQUIRE(plan->head().number_spellings_size() == 1);
  CHECK(plan->head().number_spellings(0).value() == "+4912345");
}

TEST_CASE("a rate may name a unit without a count") {
  CHECK(parse_rate("10/s", 0)->per_ms() == 1'000);
  CHECK(parse_rate("10/min", 0)->per_ms() == 60'000);
  CHECK(parse_rate("10/1h30m", 0)->per_ms() == 5'400'000);
  CHECK_FALSE(parse_rate("10/", 0));
}

TEST_CASE("a process gets the numbers of its payload as they were written") {
  const auto payload = executor::parse_process_payload(
      R"({"argv": ["a", 3.10, 1e999], "env": {"ID": 12345678901234567890123}, "stdin": {"b": 1.0, "a": 2}})", {});
  REQUIRE(payload);
  CHECK(payload->argv == std::vector<std::string>{"a", "3.10", "1e999"});
  CHECK(payload->env.at(0).second == "12345678901234567890123");
  CHECK(payload->stdin_text == R"({"b":1.0,"a":2})");
}

}  // namespace hive::hivectl

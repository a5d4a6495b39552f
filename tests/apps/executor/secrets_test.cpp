// What a worker shows of a process that prints secrets.
#include <catch2/catch.hpp>

#include "apps/executor/secrets.hpp"

using namespace hive::executor;

TEST_CASE("a secret is hidden wherever the pieces of a text are cut") {
  // Each ends as it begins, and one begins another one.
  const variables secrets{{"A", "s3cr3tpass"}, {"B", "-----key-----"}, {"C", "s3cr3tpassword"}, {"D", "short"}};
  const std::string text = "x s3cr3tpass -----key----- s3cr3tpassword short s3cr3tpas";
  const std::string shown = "x *** *** *** short s3cr3tpas";
  CHECK(redactor{secrets}.redact(text) == shown);
  for (std::size_t first = 0; first <= text.size(); ++first) {
    for (std::size_t second = first; second <= text.size(); ++second) {
      redactor hidden{secrets};
      std::string seen = hidden.feed(text.substr(0, first));
      seen += hidden.feed(text.substr(first, second - first));
      seen += hidden.feed(text.substr(second));
      seen += hidden.finish();
      CHECK(seen == shown);
    }
  }
}

TEST_CASE("references are looked up, and errors name them and no value") {
  CHECK(resolve_secrets({{"HOME_FOLDER", "env:PATH"}}, {})->front().second == std::string{std::getenv("PATH")});
  const auto wrong = [](const std::string& reference) {
    const auto found = resolve_secrets({{"X", reference}}, "/");
    REQUIRE(!found);
    return found.failure().message;
  };
  CHECK(wrong("env:NO_SUCH_THING") == "the secret env:NO_SUCH_THING is not in the environment of this worker");
  CHECK(wrong("abcdPATH") == "the secret abcdPATH must be env:NAME or file:NAME");
  CHECK(wrong("file:../etc/passwd") == "the secret file:../etc/passwd is not a valid file name");
  CHECK(wrong("file:.hidden") == "the secret file:.hidden is not a valid file name");
  CHECK(wrong("file:tmp").find("readable by other users") != std::string::npos);
}

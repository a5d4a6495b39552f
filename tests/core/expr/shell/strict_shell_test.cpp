#include "core/expr/strict_shell.hpp"

#include <string>

#include <catch2/catch.hpp>

#include "base/text.hpp"
#include "core/expr/process_words.hpp"
#include "tests/core/expr/shell/filled_shell.hpp"

namespace hive::test {

TEST_CASE("the shell of a strict step gets its options once") {
  // `@` stands for the options of bash.
  const auto [payload, command] = GENERATE(table<std::string, std::string>(
      {{R"({"argv": ["/bin/sh", "-c", "x", "sh", 1.10]})", "bash --norc @ -c x sh 1.10"},
       {R"({"argv": ["timeout", "5", "/opt/bash", "--login", "-xc", "x"]})", "timeout 5 /opt/bash --login @ -xc x"},
       {R"({"argv": ["docker", "run", "python", "bash", "-c", "x"]})", "docker run python bash @ -c x"},
       {R"({"argv": ["bash"], "stdin": "x"})", "bash @"},
       {R"({"argv": ["bash", "own.sh"]})", "bash own.sh"},
       {R"({"argv": ["conda", "install", "bash"]})", "conda install bash"},
       {R"({"script": "x"})", "bash --norc @"},
       {R"({"script": "#!/usr/bin/env bash\nx"})", "/usr/bin/env bash @"},
       {R"({"script": "#!/usr/bin/env python3\nx"})", ""},
       {R"({"script": "x", "interpreter": ["micromamba", "run", "-n", "R", "bash"]})", "micromamba run -n R bash @"},
       {R"({"script": "x", "interpreter": ["busybox", "sh"]})", "busybox sh -e -o pipefail"},
       {R"({"script": "x", "interpreter": ["zsh"]})", "zsh -e -o pipefail"}}));
  const auto strict = expr::with_strict_shell(payload);
  REQUIRE(strict);
  const expr::value read = *expr::read_process_payload(*strict);
  CHECK(join(expr::words_of(read.member(read.member("script").is_null() ? "argv" : "interpreter")), " ") ==
        join(split(command, '@'), "-e -o pipefail -O inherit_errexit"));
  CHECK(*expr::with_strict_shell(*strict) == *strict);
}

TEST_CASE("a shell that cannot be made to stop is refused") {
  CHECK_FALSE(expr::with_strict_shell(R"({"argv": ["dash", "-c", "x"]})"));
  CHECK_FALSE(expr::with_strict_shell(R"({"script": "x", "interpreter": ["bash", "-lc"]})"));
  CHECK_FALSE(expr::with_strict_shell(R"({"script": "#!/usr/bin/env -S A='b c' bash\nx"})"));
}

TEST_CASE("lax shell code turns off the checks that its own command line does not ask for") {
  const auto [payload, expected] = GENERATE(table<std::string, std::string>({
      {R"({"argv":["sh","-c","x"]})", R"({"argv":["sh","-c","set +eu +o pipefail; x"]})"},
      {R"({"argv":["sh","-ec","x"]})", R"({"argv":["sh","-ec","set +u +o pipefail; x"]})"},
      {R"({"argv":["bash","-o","nounset","-c","x"]})",
       R"({"argv":["bash","-o","nounset","-c","set +e +o pipefail; x"]})"},
      {R"({"argv":["bash","-euo","pipefail","-c","x"]})", R"({"argv":["bash","-euo","pipefail","-c","x"]})"},
      {R"({"argv":["bash"],"stdin":"x"})", R"({"argv":["bash"],"stdin":"set +eu +o pipefail; x"})"},
      {R"({"script":"#!/bin/bash\nx"})", R"({"script":"#!/bin/bash\nset +eu +o pipefail; x"})"},
      {R"({"argv":["python3","-c","x"]})", R"({"argv":["python3","-c","x"]})"},
  }));
  CHECK(expr::with_lax_shell(payload) == expected);
}

TEST_CASE("a value is escaped for a shell behind any launcher") {
  const std::string launcher = GENERATE(R"("micromamba", "run", "-n", "tools")", R"("conda", "run", "-n", "R")",
                                        R"("bwrap", "--ro-bind", "/", "/")", R"("./own-wrapper")");
  const std::string payload = R"({"script": "wc ${{ v }}", "interpreter": [)" + launcher + R"(, "bash", "-e"]})";
  CHECK_THAT(fill_with(payload, "a;b").value(), Catch::Contains("wc 'a;b'"));
}

}  // namespace hive::test

#include "base/external_inputs.hpp"

#include <string>

#include <catch2/catch.hpp>

namespace hive {
namespace {

const external_input taken_folder{"/in", false, "0123456789abcdef", "01234567", "89abcdef", true};
const external_input taken_file{"/in/a", true, "fedcba9876543210", "76543210", "00000000"};

TEST_CASE("an input has a second line only if it has a data stamp") {
  CHECK(write_input_list({{"/a", true, "f", "s"}}) == "/a\tcontent\tf\ts\n");
  const std::string text = write_input_list({taken_folder, {"/plain"}});
  CHECK(text == "/in\t\t0123456789abcdef\t01234567\n= 89abcdef guarded listed\n/plain\t\t\t\n");
  CHECK(write_input_list(read_input_list(text)) == text);
  CHECK(read_input_list("= 89abcdef guarded\n").empty());
}

TEST_CASE("a list from before release 2.0 keeps its stored form") {
  const std::string text = "/in\t\t0123456789abcdef\t01234567\n= 89abcdef\n";
  CHECK(read_input_list(text).at(0).is_old);
  CHECK(write_input_list(read_input_list(text)) == text);
}

TEST_CASE("a shown location hides only the user, password and query of a web URL") {
  CHECK(shown_location("https://bob:p@w@host/a@b?sig=1@2") == "https://***@host/a@b?***");
  for (const char* const same : {"http://host", "http://host/a@b", "/in/a?b", "s3://bucket/a?b"})
    CHECK(shown_location(same) == same);
}

TEST_CASE("a URL does not cover a longer one, unless it is an S3 prefix") {
  const auto unverified_in = [](const std::string& text) {
    input_list inputs;
    for (const char* const location : {"http://h/a?b", "s3://b/one", "s3://b/all/", "/in"})
      inputs.push_back({location, false, "f", "s", "d"});
    input_list found;
    input_index{inputs}.find_in(text, found);
    std::string names;
    for (const external_input& one : found) names += one.fingerprint == no_fingerprint ? one.location : "";
    return names;
  };
  CHECK(unverified_in("get 'http://h/a?b'&& `get s3://b/one` s3://b/all/x /in/x").empty());
  CHECK(unverified_in("get 'http://h/a?b&c=1' x") == "http://h/a?b&c=1");
  CHECK(unverified_in("get 's3://b/one'.bai") == "s3://b/one.bai");
}

TEST_CASE("fingerprints have a third word and files only if the node asks for data stamps") {
  const std::string text = write_fingerprints({taken_folder}, {taken_file});
  CHECK(text.starts_with("0123456789abcdef 01234567 89abcdef\n\n/in/a\t"));
  input_list asked{{"/in", false, {}, {}, no_fingerprint, true}};
  CHECK(write_input_list(read_fingerprints(text, asked)) == write_input_list({taken_file}));
  CHECK(write_input_list(asked) == write_input_list({taken_folder}));

  input_list plain{{"/in"}};
  CHECK(read_fingerprints(text, plain).empty());
  CHECK(plain.front().fingerprint == no_fingerprint);
}

TEST_CASE("an answer of two words leaves the data stamp unknown") {
  input_list asked{{"/in", false, {}, {}, no_fingerprint}};
  read_fingerprints("0123456789abcdef 01234567\n", asked);
  CHECK(write_input_list(asked) == "/in\t\t0123456789abcdef\t01234567\n= - guarded\n");
}

TEST_CASE("the fingerprints of any allowed number of inputs fit into a result") {
  for (const std::size_t count : {std::size_t{29'000}, std::size_t{29'001}, external_inputs_max}) {
    const std::string text = write_fingerprints(input_list(count, taken_folder));
    CHECK(text.size() <= 1U << 20U);
    CHECK(text.ends_with(" 89abcdef\n") == (count == 29'000));
  }
}

}  // namespace
}  // namespace hive

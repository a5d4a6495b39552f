#include "client/values.hpp"

#include <catch2/catch.hpp>

#include <bit>
#include <cmath>
#include <cstdlib>
#include <random>
#include <set>

#include "base/utf8.hpp"
#include "client/values/file_references.hpp"
#include "tests/typed/every_value.hpp"

namespace {

using namespace std::chrono_literals;
using Catch::Contains;
using Catch::StartsWith;
using hive::decode;
using hive::encode;
using instant = std::chrono::system_clock::time_point;

class generator {
 public:
  explicit generator(std::uint64_t seed) : random_(seed) {}

  every::value value() {
    constexpr std::array colors{every::color::red, every::color::green, every::color::blue};
    constexpr auto first_time = std::chrono::sys_days{std::chrono::year{1} / 1 / 1};
    every::value made{tree(3),
                      below(2) == 0,
                      bits<std::int8_t>(),
                      bits<std::int64_t>(),
                      bits<std::uint64_t>(),
                      finite<float, std::uint32_t>(),
                      finite<double, std::uint64_t>(),
                      text(),
                      {},
                      {},
                      {bits<int>(), bits<int>()},
                      {},
                      {},
                      std::chrono::microseconds{bits<std::int64_t>()},
                      first_time + std::chrono::microseconds{below(315'537'897'600'000'000)},
                      {},
                      {encode(tree(2))},
                      every::even{bits<int>() & ~1}};
    if (below(2) == 0) made.maybe = bits<int>();
    for (auto left = below(6); left > 0; --left) {
      made.answers.push_back(below(3) == 0 ? std::nullopt : std::optional{below(2) == 0});
      made.by_number[bits<int>()] = text();
      made.by_name[text()] = colors.at(below(3));
      made.data.push_back(bits<std::byte>());
    }
    return made;
  }

  std::uint64_t below(std::uint64_t end) { return random_() % end; }

 private:
  /// Numbers of all lengths, and both signs.
  template <class T>
  T bits() {
    const auto all = static_cast<std::int64_t>(random_());
    return static_cast<T>(all >> below(64));
  }

  template <class Real, class Bits>
  Real finite() {
    const Real real = std::bit_cast<Real>(static_cast<Bits>(random_()));
    return std::isfinite(real) && below(4) != 0 ? real : static_cast<Real>(bits<int>());
  }

  std::string text() {
    constexpr std::array<char32_t, 10> letters{0, '\n', '"', '\\', ':', '[', 'a', 0xE9, 0x2028, 0x1F41D};
    std::string made;
    for (auto left = below(5); left > 0; --left) hive::append_utf8(made, letters.at(below(letters.size())));
    return made;
  }

  every::tree tree(std::uint64_t height) {
    every::tree made;
    if (below(2) == 0) made.label = text();
    for (auto left = below(height + 1); left > 0; --left) made.branches.push_back(tree(height - 1));
    return made;
  }

  std::mt19937_64 random_;
};

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text != nullptr ? std::stoull(text) : otherwise;
}

TEST_CASE("random values come back equal, and damaged ones are read or refused") {
  const std::uint64_t seed = setting("HIVE_PROPERTY_SEED", std::random_device{}());
  generator random{seed};
  for (auto left = setting("HIVE_PROPERTY_SEQUENCES", 500); left > 0; --left) {
    const every::value value = random.value();
    std::string json = encode(value);
    INFO("HIVE_PROPERTY_SEED=" << seed << "\n" << json);
    const auto back = hive::decode_input<every::value>(json);
    REQUIRE(back == value);
    REQUIRE(encode(back) == json);
    REQUIRE_THROWS_WITH(decode<every::value>(json.substr(0, 1 + random.below(json.size() - 1))),
                        StartsWith("value: is not valid JSON"));
    const char stray = json[random.below(json.size())];
    json[random.below(json.size())] = stray;
    try {
      decode<every::value>(json);
    } catch (const hive::bad_value& refusal) {
      REQUIRE(refusal.path().starts_with("value"));
      continue;
    }
    REQUIRE_NOTHROW(encode(hive::raw_json{json}));
  }
}

struct line {
  std::string item;
  unsigned count;
};
struct basket {
  std::vector<line> lines;
  std::optional<int> coupon = 5;
};

template <class T>
std::string refusal_of(std::string_view json) try {
  return "accepted as " + encode(hive::decode_input<T>(json));
} catch (const hive::bad_value& refusal) {
  return refusal.what();
}

TEST_CASE("a value that does not fit is refused with its path") {
  CHECK(refusal_of<basket>(R"({"lines":[{"item":"a","count":1},{"item":"b","count":-1}]})") ==
        "payload.lines[1].count: must be an integer from 0 to 4294967295, got -1");
  CHECK(refusal_of<basket>(R"({"lines":[{"count":1}]})") == "payload.lines[0].item: is missing");
  CHECK(refusal_of<basket>(R"({"lines":null})") == "payload.lines: must be a list, got null");
  CHECK(refusal_of<basket>("") == "payload.lines: is missing");
  CHECK(refusal_of<basket>("[]") == "payload: must be an object, got a list");
  CHECK(refusal_of<std::int8_t>("128") == "payload: must be an integer from -128 to 127, got 128");
  CHECK(refusal_of<bool>("1") == "payload: must be true or false, got 1");
  CHECK(refusal_of<float>("1e39") == "payload: must be in the range of a float, got 1e39");
  CHECK(refusal_of<every::color>(R"("pink")") == R"(payload: must be one of red, green, blue, got "pink")");
  CHECK(refusal_of<std::array<int, 2>>("[1]") == "payload[1]: is missing");
  CHECK(refusal_of<std::array<int, 2>>("[1,2,3]") == "payload[2]: is one item too many");
  CHECK(refusal_of<std::vector<every::even>>("[2,3]") == "payload[1]: must be even");
  CHECK(refusal_of<std::vector<std::byte>>(R"("a!")") == "payload: is not valid base64");
  CHECK_THAT((refusal_of<std::map<int, int>>(R"({"a b":1})")), StartsWith(R"(payload["a b"]: )"));
  CHECK_THAT(refusal_of<hive::file>(R"({"$file":"12","bytes":1})"), StartsWith("payload: must be a file"));
  for (const char* const json : {"12.99", "1.0", "1e2", "18446744073709551616", "true", "\"1\""})
    CHECK_THAT(refusal_of<std::uint64_t>(json), StartsWith("payload: must be an integer"));
}

TEST_CASE("a value without a JSON form is refused with its path") {
  CHECK_THROWS_WITH(encode(basket{{{"a", 1}, {"\xff", 1}}}), StartsWith("value.lines[1].item: is not UTF-8"));
  CHECK_THROWS_WITH(encode(std::map<std::string, int>{{"\xff", 1}}), Contains("\"]: is not UTF-8"));
  CHECK_THROWS_WITH(encode(std::vector{std::nan("")}, "result"), "result[0]: JSON cannot hold nan");
  CHECK_THROWS_WITH(encode(every::color{7}), StartsWith("value: the enum has no name for 7"));
  CHECK_THROWS_WITH(encode(hive::raw_json{"{"}), StartsWith("value: is not valid JSON"));
  CHECK_THROWS_WITH(encode(hive::file{}), StartsWith("value: is not a stored file"));
  CHECK_THROWS_WITH(encode(std::chrono::sys_seconds::max()), "value: is outside the years 1 to 9999");
  CHECK_THROWS_WITH(encode(std::chrono::hours::min()), "value: is longer than 999,999,999 days");
}

TEST_CASE("only an input refuses unknown members, and no default is filled in") {
  CHECK(refusal_of<basket>(R"({"lines":[],"cupon":1})") ==
        "payload.cupon: is not a member of the input; did you mean 'coupon'?");
  CHECK(refusal_of<basket>(R"({"lines":[{"new":[{}],"item":"a","count":1}]})") ==
        R"(accepted as {"lines":[{"item":"a","count":1}]})");
  CHECK(encode(decode<basket>(R"({"new":{"lines":1},"lines":[]})")) == R"({"lines":[]})");
}

TEST_CASE("other spellings of JSON are read or clearly refused") {
  CHECK(refusal_of<line>("\r\n{ \"count\" : -0 ,\t\"\\u0069tem\" : \"\\ud83d\\udc1d\\/\" }\r\n") ==
        R"(accepted as {"item":"🐝/","count":0})");
  CHECK(refusal_of<std::vector<double>>("[1e2,1E+2,-0,7]") == "accepted as [100.0,100.0,-0.0,7.0]");
  CHECK(refusal_of<hive::raw_json>(R"({"b": 1.10, "a": [ ]})") == R"(accepted as {"b":1.10,"a":[]})");
  CHECK(refusal_of<line>(R"({"item":"a","count":1,"\u0063ount":2})") == "payload.count: is given twice");
  CHECK(refusal_of<std::map<int, int>>(R"({"0":1,"-0":2})") == R"(payload["-0"]: is given twice)");
  for (const char* const json : {"\xEF\xBB\xBF[]", "[1,]", "[01]", "[NaN]", "[1] 2", "['a']", R"(["\ud83d"])", " "})
    CHECK_THAT(refusal_of<std::vector<hive::raw_json>>(json), StartsWith("payload: is not valid JSON"));
}

TEST_CASE("durations and times have Python's forms, and are never rounded") {
  CHECK(encode(std::vector<std::chrono::microseconds>{0s, 24h, 48h + 3s + 4500us, -90500ms}) ==
        R"(["P0D","P1D","P2DT3.0045S","-PT90.5S"])");
  CHECK(decode<std::chrono::minutes>(R"("P1DT1.5H1M")") == 24h + 91min);
  CHECK(encode(instant{-1ns}) == R"("1969-12-31T23:59:59.999999999Z")");
  CHECK(decode<instant>(R"("1970-01-01T01:00:10+01:00[Europe/Oslo]")") == instant{10s});
  CHECK_THAT(refusal_of<std::chrono::seconds>(R"("PT1.5S")"), Contains("more precise"));
  CHECK_THAT(refusal_of<instant>(R"("9999-01-01T00:00:00Z")"), Contains("outside the range"));
  for (const char* const json :
       {"90", "\"P\"", "\"PT\"", "\"P1M\"", "\"PT1S1M\"", "\"P99999999999999999999999999999D\""})
    CHECK_THAT(refusal_of<std::chrono::seconds>(json), Contains("must be a duration"));
  for (const char* const json : {"0", "\"2030-01-31T09:00:00\"", "\"2030-02-30T09:00:00Z\"", "\"2030-01-31\""})
    CHECK_THAT(refusal_of<instant>(json), Contains("must be a time"));
}

TEST_CASE("a hash table is written in the order of its keys") {
  std::unordered_map<std::string, int> table{{"b", 2}, {"c", 3}, {"a", 1}};
  for (const std::size_t buckets : {3U, 100U}) {
    table.rehash(buckets);
    CHECK(encode(table) == R"({"a":1,"b":2,"c":3})");
  }
}

TEST_CASE("a value has at most 200 levels") {
  every::tree deep;
  for (int levels = 2; levels < 200; levels += 2) deep = {{}, {deep}};
  const std::string json = encode(deep);
  CHECK(decode<every::tree>(json) == deep);
  CHECK_THROWS_WITH(encode(std::vector{deep}), Contains("deeper than 200"));
  CHECK_THROWS_WITH(encode(std::vector{hive::raw_json{json}}), Contains("deeper than 200"));
  CHECK_THROWS_WITH(decode<std::vector<every::tree>>("[" + json + "]"), Contains("deeper than 200"));
}

TEST_CASE("members are counted through optionals and nested structs, up to 32") {
  struct nothing {};
  struct nested {
    std::optional<line> first;
    nothing second;
    line third;
    std::optional<std::optional<int>*> never_stored;
  };
  struct wide {
    int a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab, ac, ad, ae, größe;
  };
  CHECK(hive::detail::member_count<nested> == 4);
  CHECK(encode(hive::decode_input<nothing>("")) == "{}");
  CHECK_THAT(encode(wide{}), Catch::EndsWith(R"("ae":0,"größe":0})"));
}

TEST_CASE("sets, pairs and tuples are lists") {
  struct lists {
    std::set<int> set;
    std::pair<int, std::string> pair;
    std::tuple<bool> single;
    std::tuple<> none;
  };
  const std::string text = R"({"set":[1,2],"pair":[3,"a"],"single":[true],"none":[]})";
  CHECK(encode(lists{{2, 1}, {3, "a"}, {true}, {}}) == text);
  CHECK(encode(decode<lists>(text)) == text);
  using pair = std::pair<int, int>;
  CHECK_THROWS_WITH(decode<std::set<int>>("[2,1,2]"), "value[2]: is given twice");
  CHECK_THROWS_WITH(decode<pair>("[1]"), "value[1]: is missing");
  CHECK_THROWS_WITH(decode<pair>("[1,2,3]"), "value[2]: is one item too many");
  CHECK_THROWS_WITH(decode<pair>("[1,2.5]"), StartsWith("value[1]: must be an integer"));
}

TEST_CASE("each file that a value names is listed once") {
  const std::string tree(64, 'a');
  const std::string other = R"({"bytes":2,"name":{"bytes":9},"$file":")" + std::string(64, 'b') + "\"}";
  const auto files = hive::detail::files_in("[" + encode(std::vector<hive::file>(2, {tree, 1})) + "," + other +
                                            R"(,{"$file":"data","bytes":3}])");
  REQUIRE(files.size() == 2);
  CHECK((files[0].tree() == tree && files[0].bytes() == 1));
  CHECK(hive::file{files[1].tree(), files[1].bytes()} == decode<hive::file>(other));
}

}  // namespace

// What expressions mean, where CEL leaves it open or hive says more: a test for each sentence of the specification.
#include <string>

#include <catch2/catch.hpp>

#include "tests/core/expr/map_scope.hpp"

using namespace hive;
using hive::test::evaluated;

TEST_CASE("integers that overflow, and divisions by zero, are errors") {
  CHECK(evaluated("9223372036854775807 + 1") == "invalid_argument: column 21: the result of '+' does not fit 64 bits");
  CHECK(evaluated("-9223372036854775808 - 1") == "invalid_argument: column 22: the result of '-' does not fit 64 bits");
  CHECK(evaluated("4611686018427387904 * 2") == "invalid_argument: column 21: the result of '*' does not fit 64 bits");
  CHECK(evaluated("-9223372036854775808 / -1") ==
        "invalid_argument: column 22: the result of '/' does not fit 64 bits");
  CHECK(evaluated("-9223372036854775808 % -1") ==
        "invalid_argument: column 22: the result of '%' does not fit 64 bits");
  CHECK(evaluated("-(-9223372036854775808)") == "invalid_argument: column 1: the result of '-' does not fit 64 bits");
  CHECK(evaluated("1 / 0") == "invalid_argument: column 3: division by zero");
  CHECK(evaluated("1 % 0") == "invalid_argument: column 3: modulo by zero");
}

TEST_CASE("division and modulo cut towards zero") {
  CHECK(evaluated("[7 / 2, -7 / 2, 7 / -2, -7 / -2]") == "[3,-3,-3,3]");
  CHECK(evaluated("[7 % 2, -7 % 2, 7 % -2, -7 % -2]") == "[1,-1,1,-1]");
}

TEST_CASE("integers and doubles are compared by their exact value") {
  CHECK(evaluated("[1 == 1.0, 1 < 1.5, 2 > 1.5, -1 > -1.5, 1 in [1.0]]") == "[true,true,true,true,true]");
  // 2^53 + 1 would round to 2^53.
  CHECK(evaluated("[9007199254740993 == 9007199254740992.0, 9007199254740993 > 9007199254740992.0]") == "[false,true]");
  CHECK(evaluated("[9223372036854775807 < 9223372036854775808.0, -9223372036854775808 == -9223372036854775808.0]") ==
        "[true,true]");
  CHECK(evaluated("[9223372036854775807 < 1e300, -9223372036854775808 > -1e300]") == "[true,true]");
}

TEST_CASE("arithmetic never mixes integers with doubles") {
  CHECK(evaluated("1 + 1.0") ==
        "invalid_argument: column 3: '+' does not take an integer and a double; convert the integer with double(x)");
  CHECK(evaluated("double(1) + 1.5") == "2.5");
}

TEST_CASE("a double that is not finite is an error") {
  CHECK(evaluated("1e308 * 10.0") == "invalid_argument: column 7: the result of '*' is not a finite number");
  CHECK(evaluated("0.0 / 0.0") == "invalid_argument: column 5: the result of '/' is not a finite number");
  CHECK(evaluated("double('inf')") == "invalid_argument: column 1: double(): the string is not a finite number");
  CHECK(evaluated("double('1e999')") == "invalid_argument: column 1: double(): the string is not a finite number");
}

TEST_CASE("doubles are computed one operation at a time") {
  // Fused into one, the multiplication would not round, and the difference would be -2^-60 or so.
  CHECK(evaluated("x * y - 1.0", R"({"x": 1.0000000009313226, "y": 0.9999999990686774})") == "0");
}

TEST_CASE("strings are code points, in the order of their bytes") {
  CHECK(evaluated("[size('a\u00e9\U0001F600'), size('e\u0301')]") == "[3,2]");
  CHECK(evaluated("['Z' < 'a', 'z' < '\u00e9', '\uffff' < '\U0001F600', 'a' < 'ab']") == "[true,true,true,true]");
  CHECK(evaluated("['\u00c9'.lowerAscii() == '\u00e9', '\u00e9' == 'e\u0301']") == "[false,false]");
}

TEST_CASE("maps are kept in the order of their keys' bytes") {
  CHECK(evaluated("{'b': 1, 'B': 2, '\u00e9': 3, 'a': 4}") == "{\"B\":2,\"a\":4,\"b\":1,\"\u00e9\":3}");
  CHECK(evaluated("{'b': 1, 'a': 2}.map(key, key)") == R"(["a","b"])");
  CHECK(evaluated("{'a': 1, 'a': 2}") == "invalid_argument: column 10: the key 'a' appears twice");
}

TEST_CASE("&& and || absorb an error if the other side decides") {
  CHECK(evaluated("1 / 0 > 1 || true") == "true");
  CHECK(evaluated("nobody && false") == "false");
  CHECK(evaluated("1 / 0 > 1 || false") == "invalid_argument: column 3: division by zero");
  CHECK(evaluated("true && 1 && 1 / 0 > 1") == "invalid_argument: column 9: expected a boolean, found an integer");
}

TEST_CASE("macros go over lists in order, and over the keys of maps") {
  CHECK(evaluated("[3, 1, 2].map(x, x * 2)") == "[6,2,4]");
  CHECK(evaluated("[3, 1, 2].filter(x, x > 1)") == "[3,2]");
  CHECK(evaluated("[3, 1, 2].map(x, x > 1, x * 2)") == "[6,4]");
  CHECK(evaluated("{'a': 1, 'b': 2}.exists(key, key == 'b')") == "true");
  CHECK(evaluated("[1, 2].all(x, [1, 2].exists(y, x == y))") == "true");
  CHECK(evaluated("'abc'.all(x, true)") == "invalid_argument: column 7: all() needs a list or a map, not a string");
  CHECK(evaluated("[2, 1, 0].map(x, 2 / x)") == "invalid_argument: column 20: division by zero");
}

TEST_CASE("a macro's variable hides the names outside, and only within it") {
  CHECK(evaluated("[1].map(x, x) + [x]", R"({"x": 5})") == "[1,5]");
  CHECK(evaluated("[[1, 2], [3]].map(x, x.map(x, x + 1))") == "[[2,3],[4]]");
}

TEST_CASE("has() asks whether a field is there, though it may be null") {
  const std::string names = R"({"steps": {"a": {"json": null, "output": "x"}}, "plan.id": 7})";
  CHECK(evaluated("[has(steps.a.json), has(steps.a.items), has(steps['a'].output)]", names) == "[true,false,true]");
  // Of a step that was skipped json is null.
  CHECK(evaluated("has(steps.a.json.found)", names) == "false");
  CHECK(evaluated("[has(plan.id), has(plan.nothing), has(nobody.x)]", names) == "[true,false,false]");
  CHECK(evaluated("has(steps.b.json)", names) ==
        "invalid_argument: column 5: there is no field 'b'; did you mean 'a'?");
  CHECK(evaluated("has({'a': {}}.a.b)") == "false");
  CHECK(evaluated("has(steps.a.output.x)", names) == "invalid_argument: column 5: a string has no fields");
}

TEST_CASE("a scope may answer a part of a path, and the rest is selected from it") {
  const std::string names = R"({"steps.build.json": {"list": [{"x": 1}]}, "steps.build.output": "text"})";
  CHECK(evaluated("steps.build.json.list[0].x", names) == "1");
  CHECK(evaluated("steps['build']['json'].list", names) == R"([{"x":1}])");
  CHECK(evaluated("steps.build.output", names) == R"("text")");
}

TEST_CASE("what a scope refuses is invalid_argument, with the place") {
  CHECK(evaluated("1 + nobody") == "invalid_argument: column 5: there is no name 'nobody'");
}

TEST_CASE("a field that is not there is told with the nearest one") {
  CHECK(evaluated("params.taget", R"({"params": {"target": 1}})") ==
        "invalid_argument: column 1: there is no field 'taget'; did you mean 'target'?");
  CHECK(evaluated("[1, 2][2]") == "invalid_argument: column 7: there is no element 2 in a list of 2");
}

TEST_CASE("a name with other characters stands in brackets, and the message says so") {
  const std::string names = R"({"steps": {"flip-coin": {"output": "heads"}}})";
  CHECK(evaluated("steps['flip-coin'].output", names) == R"("heads")");
  CHECK(evaluated("steps.`flip-coin`.output", names) == R"("heads")");
  CHECK(evaluated("steps.flip-coin.output", names) ==
        "invalid_argument: column 1: there is no field 'flip'; write a name that contains '-' as "
        "steps['flip-coin'].output");
}

TEST_CASE("conversions take what they can read as a whole, and nothing else") {
  CHECK(evaluated("[int('-5'), int(-1.9), int(7)]") == "[-5,-1,7]");
  CHECK(evaluated("int('5 ')") == "invalid_argument: column 1: int(): the string is not a 64-bit integer");
  CHECK(evaluated("int(1e19)") == "invalid_argument: column 1: int(): the number does not fit 64 bits");
  CHECK(evaluated("int(true)") ==
        "invalid_argument: column 1: int() does not take a boolean; usage: int(NUMBER or TEXT)");
  CHECK(evaluated("[double('0.5'), double(2), double('1e-999')]") == "[0.5,2,0]");
  CHECK(evaluated("[string(1), string(1.50), string(true), string(null), string([1, 'a']), string('a')]") ==
        R"(["1","1.5","true","","[1,\"a\"]","a"])");
}

TEST_CASE("texts are split and joined as in CEL") {
  CHECK(evaluated("['a,b,,c'.split(','), ''.split(','), 'a\u00e9'.split(''), ''.split('')]") ==
        "[[\"a\",\"b\",\"\",\"c\"],[\"\"],[\"a\",\"\u00e9\"],[]]");
  CHECK(evaluated("['a,b,c'.split(',', 2), 'a,b'.split(',', 0), 'a,b'.split(',', -1), 'abc'.split('', 2)]") ==
        R"([["a","b,c"],[],["a","b"],["a","bc"]])");
  CHECK(evaluated("[['a', 'b'].join(), ['a', 1, null].join('-'), [].join('-')]") == R"(["ab","a-1-",""])");
}

TEST_CASE("lists have a first and a last element, and can be made flat") {
  CHECK(evaluated("[[1, 2].first(), [1, 2].last(), [].first(), [].last()]") == "[1,2,null,null]");
  CHECK(evaluated("[[1, [2, [3]]].flatten(), [1, [2, [3]]].flatten(2), [[1]].flatten(0)]") ==
        "[[1,2,[3]],[1,2,3],[[1]]]");
  CHECK(evaluated("[range(3), range(0), range(-1)]") == "[[0,1,2],[],[]]");
  CHECK(evaluated("[1].flatten(-1)") == "invalid_argument: column 5: flatten(): the depth is negative");
}

TEST_CASE("quote() writes one shell word") {
  CHECK(evaluated("quote('a b')") == R"("'a b'")");
  CHECK(evaluated("quote(\"it's $HOME\")") == R"("'it'\\''s $HOME'")");
  CHECK(evaluated("[quote(''), quote(5), quote(null)]") == R"(["''","'5'","''"])");
  CHECK(evaluated("quote('\\x00')") ==
        "invalid_argument: column 1: quote(): a shell word cannot contain a NUL character");
}

TEST_CASE("every function can be called in both ways") {
  CHECK(evaluated("['abc'.size(), size('abc'), contains('abc', 'b'), 'abc'.contains('b')]") == "[3,3,true,true]");
}

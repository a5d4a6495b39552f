#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/files.pb.h"

/// How files are named and listed. Nodes and clients apply the same rules.
namespace hive {

constexpr std::size_t piece_bytes_max = 4UL << 20U;
constexpr int wanted_pieces_max = 1'000;
constexpr int tree_paths_max = 10'000;
constexpr std::uint64_t tree_bytes_max = 100ULL << 30U;
constexpr std::size_t tree_path_bytes_max = 1'024;
/// Of a serialized listing: room for the most paths, each of the greatest length, with all link targets and hashes.
constexpr std::size_t listing_bytes_max = 24UL << 20U;

/// The SHA-256 of `bytes` as 64 lower-case hexadecimal digits.
std::string sha256_hex(std::string_view bytes);
bool is_sha256_hex(std::string_view text);

/// Why `path` cannot name something below a folder; empty if it can.
std::string path_fault(std::string_view path);

/// Sorts the entries and drops what says nothing. invalid_argument, with the field "entries", for a listing that
/// exceeds a limit, contradicts itself, or has a path or link that could lead out of the tree.
result<void> normalize_listing(v1::TreeListing& listing, std::size_t bytes_max = listing_bytes_max);
/// The reference to a listing in its normal form.
v1::FileRef reference_to(const v1::TreeListing& listing);
/// Whether the tree is one file, not a folder.
bool is_single_file(const v1::TreeListing& listing);
/// The size of the piece at `index` of a file.
std::uint32_t piece_bytes(const v1::TreeEntry& file, int index);

/// {"$file":"HASH","bytes":N}
std::string to_json_reference(const v1::FileRef& file);
/// The hashes of the references in a JSON text, each once, in order.
std::vector<std::string> trees_named_in(std::string_view json);

}  // namespace hive

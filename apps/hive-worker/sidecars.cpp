#include "apps/hive-worker/sidecars.hpp"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <map>
#include <set>
#include <system_error>

#include "base/text.hpp"

namespace hive::apps {
namespace {

std::filesystem::path without_compression(std::filesystem::path file) {
  // The shape of a name cannot replace this list: `scan.hdr.gz` belongs to `scan.img.gz`, but `data.2025.csv` does not
  // belong to `data.2024.csv`.
  static const std::set<std::string> compressed{".bgz", ".bz2", ".gz", ".lz4", ".xz", ".zst"};
  if (compressed.contains(file.extension().string())) file.replace_extension();
  return file;
}

/// The path without its extension, which includes a compression suffix: `ref` for both `ref.fa` and `ref.fa.gz`.
std::filesystem::path sidecar_stem(const std::filesystem::path& file) {
  return without_compression(file).replace_extension();
}

/// Whether tools find such a file by replacing another file's extension. A missing format causes stale hits, and a
/// needless one only misses. docs/reference/fingerprints.md has the same list.
bool has_sidecar_format(const std::filesystem::path& file) {
  static const auto endings = split_words(
      ".bai .crai .csi .dict .fai .gzi .idx .index .pbi .sbi .tbi "                       // indexes
      ".alt .amb .ann .bt2 .bt2l .bwt .ebwt .ebwtl .ht2 .ht2l .mmi .pac .sa "             // aligners
      ".nal .nhr .nin .nsq .pal .phr .pin .psq "                                          // BLAST
      ".bed .bgi .bim .fam .map .ped .pgen .psam .pvar .sample "                          // genotypes
      ".aih .ain .atx .cpg .dbf .fbn .fbx .ixs .mxs .prj .qix .qpj .sbn .sbx .shp .shx "  // shapefiles
      ".aux .bpw .gfw .j2w .jgw .ovr .pgw .tfw .tifw .wld "                               // raster maps
      ".bval .bvec .hdr .img .raw .zraw",                                                 // images
      " ");
  return std::ranges::count(endings, to_lower(without_compression(file).extension().string())) != 0;
}

/// Whether `other` adds an ending to the file name `name`. `ref.fasta` adds none to `ref.fa`, nor `data_2.csv` to
/// `data`.
bool adds_ending(std::string_view name, std::string_view other) {
  if (other.size() <= name.size() || !other.starts_with(name)) return false;
  const auto sign = static_cast<unsigned char>(other[name.size()]);
  const bool is_other_file = name.find('.') == std::string_view::npos && other.find('.') != std::string_view::npos;
  return sign == '.' || (std::ispunct(sign) != 0 && !is_other_file);
}

}  // namespace

sidecar_finder::folder_names& sidecar_finder::names_in(const std::filesystem::path& folder) {
  const auto [known, is_new] = folders_.try_emplace(folder.string());
  if (!is_new) return known->second;
  std::error_code failure;
  for (std::filesystem::directory_iterator at{folder, failure}, end; !failure && at != end; at.increment(failure))
    known->second.all.insert(at->path().filename().string());
  return known->second;
}

const std::vector<std::string>& sidecar_finder::folder_names::formats_of(const std::string& stem) {
  const auto [known, is_new] = by_stem.try_emplace(stem);
  for (auto name = all.lower_bound(stem + '.'); is_new && name != all.end() && name->starts_with(stem + '.'); ++name) {
    // `ref.fa.fai` belongs to `ref.fa` if that exists, and so not to `ref.gtf`.
    const std::string owner = sidecar_stem(*name).string();
    if (has_sidecar_format(*name) && (owner == stem || !all.contains(owner))) known->second.push_back(*name);
  }
  return known->second;
}

void sidecar_finder::add_beside(const std::filesystem::path& file, std::vector<sidecar>& found) {
  folder_names& names = names_in(file.parent_path());
  const std::string own = file.filename().string();
  std::set<std::string> related;
  for (auto name = names.all.upper_bound(own); name != names.all.end() && name->starts_with(own); ++name) {
    if (adds_ending(own, *name)) related.insert(*name);
  }
  for (const std::filesystem::path& stem : {sidecar_stem(own), without_compression(own)}) {
    for (const std::string& name : names.formats_of(stem.string())) related.insert(name);
  }
  related.erase(own);
  for (const std::string& name : related) {
    std::error_code unknown;
    const auto kind = std::filesystem::status(file.parent_path() / name, unknown);
    const bool is_added = is_regular_file(kind) && adds_ending(own, name);
    if (is_regular_file(kind) || (is_directory(kind) && has_sidecar_format(name)))
      found.push_back({file.parent_path() / name, is_added ? name.substr(own.size()) : ""});
  }
}

std::vector<sidecar> sidecar_finder::find(const std::filesystem::path& file) {
  std::vector<sidecar> found;
  std::error_code unknown;
  if (!file.is_absolute() || !is_regular_file(file, unknown)) return found;
  add_beside(file, found);
  if (!is_symlink(file, unknown)) return found;
  if (const std::filesystem::path target = canonical(file, unknown); !unknown) add_beside(target, found);
  return found;
}

void add_sidecar_states(const std::vector<sidecar>& sidecars, const path_request& request, const std::stop_token& stop,
                        input_state& to) {
  for (const sidecar& one : sidecars) {
    auto state = read_path_state(one.path.string(), request, stop);
    if (!state) continue;  // no step can read it either
    const std::string name = one.path.filename().string() + '\0';
    to.sidecars += sha256_bytes(name + state->fingerprinted_text());
    to.sidecar_metadata += sha256_bytes(name + state->guarded);
    to.versions.merge(state->versions);
  }
}

// NOLINTNEXTLINE(misc-no-recursion): one level deep
bool is_sidecar_of(const external_input& input, const std::string& path) {
  const std::filesystem::path file = input.location;
  // A path may lie within a sidecar that is a folder.
  const std::filesystem::path other = path.substr(0, path.find('/', file.parent_path().native().size() + 1));
  const bool is_beside = file.parent_path() == other.parent_path();
  if (is_beside && other != path) return has_sidecar_format(other) && is_sidecar_of(input, other.string());
  if (is_beside && adds_ending(file.filename().native(), other.filename().native())) return true;
  const auto extends = [&path](const std::string& start) {
    return path.starts_with(start + '.') && path.find('/', start.size()) == std::string::npos;
  };
  return extends(input.location) || (extends(sidecar_stem(input.location).string()) && has_sidecar_format(path));
}

}  // namespace hive::apps
